// One page of a folder, as a list or as thumbnails. Its cost does not depend on the folder's size.
import { deleteBucket } from "./buckets.js";
import { confirmDeletion } from "./deletion.js";
import { call, list, pictureURL } from "./s3.js";
import { uploadFiles } from "./transfers.js";
import {
  address, button, count, dialog, emptyState, field, h, icon, isPicture, problem, refresh, shown, size, textInput, time, trail,
} from "./ui.js";

const PAGE_ENTRIES = 200;
const THUMBNAIL = { width: 360, height: 270, mode: "fill" };
// A gateway that cannot resize sends the original.
const THUMBNAIL_SOURCE_BYTES = 50e6;
// S3 pages only forwards, so this has the address of the page before each one that was reached from it.
const previousPages = new Map();
let preferredView = "";

const symbolOf = entry => (entry.isFolder ? "folder" : isPicture(entry.name) ? "picture" : "file");

function createFolder({ bucket, path }) {
  const name = textInput({ pattern: "[^\\/]+", title: "A name without slashes" });
  dialog("New folder", field("Name", name), {
    label: "Create",
    async action() {
      // An object with the folder's name can have content.
      await call("PUT", bucket, `${path}${name.value}/`, { headers: { "if-none-match": "*" } })
        .catch(error => { if (error.code !== "PreconditionFailed") throw error; });
      location.hash = address(bucket, `${path}${name.value}/`);
    },
  });
}

/** Returns the folders of a chosen file. Its path does not end in its name, since Chromium turns each `\` there into `/`. */
const folderOf = file => file.webkitRelativePath.slice(0, -file.name.length);

function actions(here) {
  const picker = (id, properties) => h("input", {
    id, type: "file", hidden: true, ...properties,
    onchange({ target }) {
      uploadFiles(here, Array.from(target.files, file => ({ name: folderOf(file) + file.name, file })));
      target.value = "";
    },
  });
  const files = picker("files", { multiple: true });
  const folder = picker("tree", { webkitdirectory: true });
  return h("div", { className: "buttons" }, files, folder,
    button("New folder", () => createFolder(here), { id: "new-folder" }),
    button("Upload folder", () => folder.click(), { id: "upload-folder" }),
    button("Upload files", () => files.click(), { id: "upload-files", symbol: "upload", className: "primary" }));
}

function toolbar({ bucket, path, find = "", after, view }) {
  const go = options => { location.hash = address(bucket, path, options); };
  const input = textInput({ id: "find", type: "search", value: find, required: false });
  input.oninput = () => find && !input.value && go({ view });
  const onsubmit = event => {
    event.preventDefault();
    go({ find: input.value, view });
  };
  const choice = (label, symbol, value) => button("", () => {
    preferredView = value;
    go({ find, after, view: value });
  }, { id: `view-${symbol}`, symbol, title: label, "aria-label": label, "aria-pressed": view === value });
  return h("div", { className: "toolbar" },
    h("form", { role: "search", onsubmit }, h("label", { htmlFor: "find" }, "Name begins with"), input, h("button", {}, "Find")),
    h("div", { className: "switch" }, choice("List", "list", "list"), choice("Thumbnails", "grid", "grid")));
}

/** Asks for a folder, since S3 does not tell a key to which prefix it is limited. */
function limitedKeyView({ bucket, path }, error) {
  const input = textInput({ id: "own-folder", value: sessionStorage.getItem(`folder ${bucket}`) ?? path });
  const onsubmit = event => {
    event.preventDefault();
    const folder = input.value.replace(/^\//, "").replace(/\/?$/, "/");
    sessionStorage.setItem(`folder ${bucket}`, folder);
    location.hash = address(bucket, folder);
  };
  return emptyState("folder", "Your key may not list this folder",
    h("p", {}, "If it is limited to another folder, enter that folder's path."),
    h("form", { onsubmit }, h("label", { htmlFor: input.id }, `${bucket}/`), input, h("button", {}, "Open")),
    h("small", {}, "Details: ", error.message));
}

function emptyView({ bucket, path, find, after }) {
  if (find) return emptyState("file", "No name begins with that", h("p", {}, "Upper and lower case differ."));
  if (after) return emptyState("file", "There are no further names");
  return emptyState("upload", `This ${path ? "folder" : "bucket"} is empty`, h("p", {}, "Drop files or folders here to upload them."),
    !path && button("Delete the bucket", () => deleteBucket(bucket), { className: "quiet" }));
}

function thumbnail(bucket, entry) {
  const symbol = icon(symbolOf(entry));
  if (symbolOf(entry) !== "picture" || entry.size > THUMBNAIL_SOURCE_BYTES) return symbol;
  return h("img", {
    loading: "lazy", alt: "", draggable: false, src: pictureURL(bucket, entry.name, THUMBNAIL),
    onerror: ({ target }) => target.replaceWith(symbol),
  });
}

function entriesView({ bucket, path, view, after }, entries, next) {
  const nameOf = entry => entry.name.slice(path.length, entry.isFolder ? -1 : undefined);
  const boxes = entries.map(entry => h("input", { type: "checkbox", "aria-label": `Select ${nameOf(entry)}` }));
  const chosen = () => entries.filter((_, index) => boxes[index].checked);
  const all = h("input", {
    id: "select-all", type: "checkbox", "aria-label": "Select all on this page",
    onchange() { for (const box of boxes) box.checked = all.checked; },
  });
  const folders = entries.filter(entry => entry.isFolder).length;
  const total = [[folders, "folder"], [entries.length - folders, "object"]]
    .filter(([number]) => number).map(([number, noun]) => count(number, noun)).join(", ") + (after || next ? " on this page" : "");
  const summary = h("span", {}, total);
  const remove = button("Delete", () => confirmDeletion(bucket, chosen(), refresh), { symbol: "trash", className: "risky", hidden: true });
  const onchange = () => {
    const number = chosen().length;
    all.checked = number === entries.length;
    all.indeterminate = number > 0 && !all.checked;
    summary.textContent = number ? `${number} selected` : total;
    remove.hidden = !number;
  };
  const row = (entry, index) => h("li", { className: symbolOf(entry) },
    h("label", {}, boxes[index]),
    h("a", { href: address(bucket, entry.name) },
      h("span", { className: "face" }, view === "grid" ? thumbnail(bucket, entry) : icon(symbolOf(entry))), shown(nameOf(entry))),
    h("span", { className: "size" }, !entry.isFolder && size(entry.size)),
    h("span", { className: "time" }, time(entry.modified)));
  return h("div", { className: "entries", onchange },
    h("div", { className: "selection" }, h("label", {}, all), summary, remove), h("ul", { className: view }, entries.map(row)));
}

function pager({ bucket, path, find, after, view }, next) {
  const page = token => address(bucket, path, { find, after: token, view });
  if (next) previousPages.set(page(next), page(after));
  const link = (label, href) => href && h("a", { href, className: "button" }, label);
  return (after || next) && h("nav", { className: "pager", "aria-label": "Pages" },
    after && [link("First", page()), link("Previous", previousPages.get(page(after)))], link("Next", next && page(next)));
}

export async function folderView(place, signal) {
  const { bucket, path, find = "", after } = place;
  const top = h("div", { className: "top" }, trail(bucket, path), actions(place));
  let page;
  try {
    page = await list(bucket, { prefix: path + find, delimiter: "/", limit: PAGE_ENTRIES, token: after }, signal);
  } catch (error) {
    if (error.code !== "AccessDenied") throw error;
    // A key that may not list a folder may still upload to it, or list some of its names.
    return [top, toolbar(place), find ? problem(error) : limitedKeyView(place, error)];
  }
  // An object with the folder's own name only marks that it exists.
  const entries = [...page.folders, ...page.objects.filter(object => object.name !== path)];
  const isGallery = entries.filter(entry => symbolOf(entry) === "picture").length > entries.length / 2;
  const here = { ...place, view: [place.view, preferredView].find(view => ["list", "grid"].includes(view)) ?? (isGallery ? "grid" : "list") };
  if (!entries.length) return [top, find && toolbar(place), emptyView(here), pager(place)];
  return [top, toolbar(here), entriesView(here, entries, page.next), pager(here, page.next)];
}
