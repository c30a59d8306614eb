// The queue of uploads, and the panel that shows it.
import { S3Error } from "./s3.js";
import { button, count, dialog, h, place, problem, refresh, shown, size } from "./ui.js";
import { CONNECTIONS, upload } from "./upload.js";

const FILE_LIMIT = 100000;
const ROWS_SHOWN = 20;

// A job's state is waiting, running, done, cancelled, failed, exists (until the user decides) or kept.
let jobs = [];
let queue = [];
const workers = new Set();
let painter;

const panel = document.getElementById("transfers");
const title = h("h2", { role: "status" });
const amount = h("small", {});
const bar = h("progress", { "aria-label": "All uploads" });
const rows = h("ul", {});
const cancel = button("Cancel all", cancelAll, { className: "quiet" });
const close = button("", dismiss, { symbol: "close", className: "quiet", "aria-label": "Close" });
const retry = button("Try again", () => start(inState("failed")));
const replace = button("", () => start(inState("exists").map(job => Object.assign(job, { replaces: true }))), { className: "risky" });
const keep = button("Keep existing", () => {
  for (const job of inState("exists")) job.state = "kept";
  paint();
});
panel.append(h("div", { className: "head" }, h("div", {}, title, amount), cancel, close), bar, rows,
  h("div", { className: "buttons" }, keep, replace, retry));

const inState = (...states) => jobs.filter(job => states.includes(job.state));
export const isUploading = () => workers.size > 0;

function dismiss() {
  jobs = [];
  panel.hidden = true;
}

/** Returns a job's row, which stays the same element while its state does, so that it keeps the focus. */
function rowOf(job) {
  if (job.row?.className !== job.state) {
    const stop = button("", () => job.stop.abort(), { symbol: "close", className: "quiet", "aria-label": `Cancel ${job.label}` });
    // The question can outlast the view in which it arose.
    const label = job.state === "exists" ? `${job.bucket}/${job.name}` : job.label;
    job.row = h("li", { className: job.state }, shown(label), h("small", {}, job.state === "exists" && "exists already"),
      job.state === "running" && stop, job.state === "failed" && problem(job.error));
  }
  if (job.state === "running") {
    job.row.children[1].textContent = job.isRetrying ? "trying again…" : `${Math.floor(100 * job.sent / (job.file.size || 1))} %`;
  }
  return job.row;
}

function paint() {
  const busy = isUploading();
  const [done, failed, existing, kept, cancelled] = ["done", "failed", "exists", "kept", "cancelled"].map(state => inState(state).length);
  const counted = inState("waiting", "running", "done");
  const total = counted.reduce((sum, job) => sum + job.file.size, 0);
  const sent = counted.reduce((sum, job) => sum + job.sent, 0);
  const all = count(jobs.length, "file");
  const heading = busy ? `Uploading ${all}` : done === jobs.length ? `Uploaded ${all}` : `Uploaded ${done.toLocaleString("en")} of ${all}`;
  // A screen reader would repeat a heading that is set again.
  if (title.textContent !== heading) title.textContent = heading;
  const remarks = Object.entries({ done: busy && done, failed, "exist already": existing, kept, cancelled })
    .filter(([, number]) => number).map(([word, number]) => `${number.toLocaleString("en")} ${number === 1 ? word.replace("exist", "exists") : word}`);
  amount.textContent = [busy ? `${size(sent)} of ${size(total)}` : size(sent), ...remarks].join(" · ");
  bar.value = sent / (total || 1);
  const wanted = ["running", "failed", "exists"].flatMap(state => inState(state).slice(0, ROWS_SHOWN)).map(rowOf);
  for (const row of [...rows.children]) if (!wanted.includes(row)) row.remove();
  wanted.forEach((row, index) => { if (rows.children[index] !== row) rows.insertBefore(row, rows.children[index] ?? null); });
  replace.textContent = `Replace ${count(existing, "object")}`;
  bar.hidden = !busy;
  cancel.hidden = !busy;
  close.hidden = busy;
  retry.hidden = !failed;
  replace.hidden = !existing;
  keep.hidden = !existing;
  panel.hidden = false;
}

async function work() {
  for (let job = queue.pop(); job; job = queue.pop()) {
    job.state = "running";
    try {
      await upload(job);
      job.state = "done";
    } catch (error) {
      job.error = error;
      job.state = error.name === "AbortError" ? "cancelled" : error.code === "PreconditionFailed" ? "exists" : "failed";
      // An empty folder needs no second marker.
      if (job.state === "exists" && job.name.endsWith("/")) job.state = "done";
      // Each waiting file would take half a minute to fail in the same way.
      if (error.code === "Unreachable") for (const other of queue.splice(0)) Object.assign(other, { state: "failed", error });
    }
  }
}

function start(added) {
  for (const job of added) Object.assign(job, { state: "waiting", sent: 0, isRetrying: false, stop: new AbortController() });
  // The queue's end is its front.
  queue = [...added].reverse().concat(queue);
  while (workers.size < CONNECTIONS && queue.length) {
    const worker = work().then(() => {
      workers.delete(worker);
      if (isUploading()) return;
      clearInterval(painter);
      paint();
      // A refresh would clear the user's selection, or a search that is being typed.
      if (place().isFolder && !document.querySelector("main :checked, #find:focus")) refresh();
    });
    workers.add(worker);
  }
  clearInterval(painter);
  painter = setInterval(paint, 250);
  paint();
}

export async function cancelAll() {
  for (const job of queue.splice(0)) job.state = "cancelled";
  for (const job of inState("running")) job.stop.abort();
  await Promise.all(workers);
}

const tooMany = () => new S3Error("TooMany", `the limit is ${count(FILE_LIMIT, "file")}`);
const refuse = error => dialog("Nothing was uploaded", problem(error), {});

/** Uploads files to a folder; each has a `file`, and a `name` that may have slashes. */
export function uploadFiles({ bucket, path }, files) {
  if (!files.length) return;
  if (!isUploading()) jobs = inState("failed", "exists");
  if (jobs.length + files.length > FILE_LIMIT) {
    refuse(tooMany());
    return;
  }
  const added = files.map(({ name, file }) => ({ bucket, name: path + name, label: name, file }));
  jobs = jobs.concat(added);
  start(added);
}

async function collect(entry, name, files) {
  if (files.length > FILE_LIMIT) throw tooMany();
  const ask = method => new Promise(method).catch(error => { throw new S3Error("Unreadable", `${name}: ${error.message}`); });
  if (entry.isFile) {
    files.push({ name, file: await ask(entry.file.bind(entry)) });
    return;
  }
  const reader = entry.createReader();
  const before = files.length;
  // A reader returns a folder's entries in portions, and an empty one at the end.
  for (let portion; (portion = await ask(reader.readEntries.bind(reader))).length;) {
    for (const child of portion) await collect(child, `${name}/${child.name}`, files);
  }
  if (files.length === before) files.push({ name: `${name}/`, file: new Blob() });
}

export async function uploadDropped(here, items) {
  // The items are readable only until the event's handler returns.
  const dropped = [...items].filter(item => item.kind === "file").map(item => [item.webkitGetAsEntry(), item.getAsFile()]);
  const files = [];
  try {
    for (const [entry, file] of dropped) {
      if (entry?.isDirectory) await collect(entry, entry.name, files);
      else files.push({ name: file.name, file });
    }
    uploadFiles(here, files);
  } catch (error) {
    refuse(error);
  }
}

addEventListener("beforeunload", event => { if (isUploading()) event.preventDefault(); });
