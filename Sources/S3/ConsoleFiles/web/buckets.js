// The list of buckets, and their creation.
import { call, listBuckets } from "./s3.js";
import { address, button, dialog, emptyState, field, h, icon, notify, textInput, time } from "./ui.js";

function createBucket(buckets) {
  const name = textInput({ pattern: "[a-z0-9][a-z0-9.\\-]{1,61}[a-z0-9]" });
  const rule = h("small", {}, "3 to 63 lowercase letters, digits, dots and hyphens. Your key needs the action Admin.");
  dialog("New bucket", [field("Name", name), rule], {
    label: "Create",
    async action() {
      await call("PUT", name.value, "");
      if (buckets.some(bucket => bucket.name === name.value)) notify("This bucket exists already.");
      location.hash = address(name.value);
    },
  });
}

export function deleteBucket(bucket) {
  dialog("Delete the bucket", h("p", {}, `This deletes the empty bucket ${bucket}, with its settings.`), {
    label: "Delete",
    isDangerous: true,
    async action() {
      await call("DELETE", bucket, "");
      notify(`Deleted the bucket ${bucket}.`);
      location.replace("#/");
    },
  });
}

export async function bucketsView(_, signal) {
  const buckets = await listBuckets(signal);
  const card = ({ name, created }) => h("li", {}, h("a", { href: address(name) },
    icon("bucket"), h("span", {}, h("b", {}, name), h("small", {}, created && `Created ${time(created)}`))));
  return [
    h("div", { className: "top" }, h("div", { className: "trail" }, h("h1", { tabIndex: -1 }, "Buckets")),
      button("New bucket", () => createBucket(buckets), { symbol: "plus" })),
    buckets.length
      ? h("ul", { className: "buckets" }, buckets.map(card))
      : emptyState("bucket", "No buckets yet", h("p", {}, "Create one, or ask the operator for a key that has one.")),
  ];
}
