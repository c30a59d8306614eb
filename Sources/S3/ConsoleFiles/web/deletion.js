// Deletes objects and folders. Only the objects that were counted for the confirmation are deleted.
import { S3Error, call, elements, errorIn, escapeXML, list } from "./s3.js";
import { count, dialog, h, notify, refresh, shown, size } from "./ui.js";

const OBJECT_LIMIT = 1e6;
const BATCH = 500;
const NAMES_SHOWN = 5;

async function gather(bucket, entries, signal, onProgress) {
  const objects = entries.filter(entry => !entry.isFolder);
  for (const folder of entries.filter(entry => entry.isFolder)) {
    let token = "";
    do {
      const page = await list(bucket, { prefix: folder.name, token }, signal);
      objects.push(...page.objects);
      if (objects.length > OBJECT_LIMIT) throw new S3Error("TooMany", `the limit is ${count(OBJECT_LIMIT, "object")}`);
      onProgress(objects.length);
      token = page.next;
    } while (token);
  }
  return objects;
}

/** Deletes some objects, and returns the errors of those that remain. */
async function deleteBatch(bucket, names) {
  // XML cannot carry these characters.
  const isOdd = name => /[\p{Cc}\ufffe\uffff]/u.test(name);
  for (const name of names.filter(isOdd)) await call("DELETE", bucket, name);
  const listed = names.filter(name => !isOdd(name)).map(name => `<Object><Key>${escapeXML(name)}</Key></Object>`);
  if (!listed.length) return [];
  const body = `<Delete><Quiet>true</Quiet>${listed.join("")}</Delete>`;
  const { xml } = await call("POST", bucket, "", { query: { delete: "" }, body });
  return elements(xml, "Error").map(errorIn);
}

/** Counts the objects among and below `entries`, asks, deletes them, and then calls `onDeleted`. */
export async function confirmDeletion(bucket, entries, onDeleted) {
  let objects = [];
  let done = 0;
  const status = h("p", { role: "status" }, "Counting the objects…");
  const names = h("ul", { className: "names" }, entries.slice(0, NAMES_SHOWN).map(entry => h("li", {}, shown(entry.name))),
    entries.length > NAMES_SHOWN && h("li", {}, `and ${entries.length - NAMES_SHOWN} more`));
  const tally = deleted => `Deleted ${deleted.toLocaleString("en")} of ${count(objects.length, "object")}.`;
  const action = async signal => {
    try {
      // A running batch cannot be taken back, so cancelling waits for its result.
      while (done < objects.length && !signal.aborted) {
        status.textContent = tally(done);
        const batch = objects.slice(done, done + BATCH);
        const errors = await deleteBatch(bucket, batch.map(object => object.name));
        status.textContent = tally(done + batch.length - errors.length);
        if (errors.length) throw errors[0];
        done += batch.length;
      }
    } catch (error) {
      if (signal.aborted) notify(status.textContent);
      refresh();
      throw error;
    }
    notify(done < objects.length ? tally(done) : `Deleted ${count(done, "object")}.`);
    (signal.aborted ? refresh : onDeleted)();
  };
  const { submit, fail, signal } = dialog("Delete", [names, status], { label: "Delete", action, isDangerous: true });
  submit.disabled = true;
  try {
    objects = await gather(bucket, entries, signal, number => { status.textContent = `Counting: ${count(number, "object")}…`; });
  } catch (error) {
    status.textContent = "Nothing was deleted.";
    fail(error);
    return;
  }
  const bytes = objects.reduce((sum, object) => sum + object.size, 0);
  status.textContent = `This deletes ${count(objects.length, "object")} with ${size(bytes)}. You cannot undo that here.`;
  submit.textContent = `Delete ${count(objects.length, "object")}`;
  submit.disabled = false;
}
