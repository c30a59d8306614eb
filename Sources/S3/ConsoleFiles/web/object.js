// One object: its details, a preview, a download and a shared link.
import { confirmDeletion } from "./deletion.js";
import { call, downloadURL, endpoint, pictureURL, sharedURL } from "./s3.js";
import {
  address, button, count, dialog, emptyState, field, h, isPicture, parentOf, problem, shown, size, time, trail,
} from "./ui.js";

const TEXT_BYTES = 100e3;
const PICTURE_BYTES = 50e6;
const LIFETIMES = { "1 hour": 3600, "1 day": 86400, "7 days": 604800 };
const STORED_HEADERS = ["cache-control", "content-disposition", "content-encoding", "content-language", "expires"];
const METADATA = "x-amz-meta-";

function share(bucket, name) {
  const link = h("input", { id: "shared-link", readOnly: true, onfocus: () => link.select() });
  const lifetime = h("select", {}, Object.entries(LIFETIMES).map(([label, value]) => h("option", { value }, label)));
  const isLocal = /^(localhost|127\.[\d.]+|\[::1\])$/.test(endpoint.hostname);
  const { submit } = dialog("Share a link", [
    h("p", {}, "Anyone who has the link can download this object, until the link expires or your key is removed."),
    field("Expires after", lifetime), field("Link", link),
    isLocal && h("small", {}, `A link to ${endpoint.hostname} works only on this machine.`),
  ], {
    label: "Copy link",
    staysOpen: true,
    action() {
      link.select();
      // The newer clipboard API is missing on plain HTTP.
      submit.textContent = document.execCommand("copy") ? "Copied" : "Copy it by hand";
    },
  });
  lifetime.onchange = () => {
    link.value = sharedURL(bucket, name, lifetime.value);
    submit.textContent = "Copy link";
  };
  lifetime.onchange();
}

/** Returns the text of bytes that are UTF-8 and may end within a character, or else null. */
function textOf(bytes) {
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes, { stream: true });
  } catch {
    return null;
  }
}

const noPreview = () => emptyState("file", "No preview", h("p", {}, "Download the object to open it."));

/** Shows a picture, or the start of a text. HTML and SVG count as text. */
async function preview(bucket, name, headers, signal) {
  const length = Number(headers.get("content-length"));
  if (!length) return emptyState("file", "This object is empty");
  if (isPicture(name) || /^image\/(jpeg|png|gif|webp|avif|bmp)/.test(headers.get("content-type"))) {
    if (length > PICTURE_BYTES) return noPreview();
    // A resized GIF would lose its animation.
    const limit = /\.gif$/i.test(name) ? {} : { width: 1600, height: 1600, mode: "fit" };
    return h("img", {
      alt: "Preview", src: pictureURL(bucket, name, limit), onerror: ({ target }) => target.replaceWith(noPreview()),
    });
  }
  // A part of a compressed object cannot be decoded.
  if (headers.has("content-encoding")) return noPreview();
  const { bytes } = await call("GET", bucket, name, { headers: { range: `bytes=0-${TEXT_BYTES - 1}` }, isBinary: true, signal });
  const text = textOf(bytes);
  if (!text || text.includes("\0")) return noPreview();
  return h("div", { className: "source" }, h("pre", { tabIndex: 0 }, text),
    length > TEXT_BYTES && h("small", {}, `These are the first ${size(TEXT_BYTES)}. Download the object for the rest.`));
}

function details(bucket, name, headers) {
  const length = Number(headers.get("content-length"));
  // The browser reads a header's bytes as Latin-1.
  const decoded = value => textOf(Uint8Array.from([...value], character => character.charCodeAt(0))) ?? value;
  const stored = [...headers].filter(([header]) => header.startsWith(METADATA) || STORED_HEADERS.includes(header));
  const rows = [
    ["Size", length < 1000 ? size(length) : `${size(length)} (${count(length, "byte")})`],
    ["Modified", time(Date.parse(headers.get("last-modified")))],
    ["Type", decoded(headers.get("content-type"))],
    ["Address", `s3://${bucket}/${name}`],
    ["ETag", headers.get("etag").replaceAll('"', "")],
    ...stored.map(([header, value]) => [header.replace(METADATA, ""), decoded(value)]),
  ];
  return h("dl", {}, rows.map(([label, value]) => [h("dt", {}, label), h("dd", {}, value && shown(value))]));
}

export async function objectView({ bucket, path }, signal) {
  const { headers } = await call("HEAD", bucket, path, { signal });
  const entry = { name: path, size: Number(headers.get("content-length")) };
  // The URL is signed at the click, because the page may have been open for longer than one is valid.
  // The page cannot see a download fail, so it asks first.
  const download = () => call("HEAD", bucket, path).then(
    () => h("a", { href: downloadURL(bucket, path), download: "" }).click(), error => dialog("Download", problem(error), {}));
  const remove = () => confirmDeletion(bucket, [entry], () => location.replace(address(bucket, parentOf(path))));
  return [
    h("div", { className: "top" }, trail(bucket, path), h("div", { className: "buttons" },
      button("Delete", remove, { symbol: "trash", className: "risky" }),
      button("Share", () => share(bucket, path), { symbol: "link" }),
      button("Download", download, { symbol: "download", className: "primary" }))),
    h("div", { className: "object" },
      h("div", { className: "preview" }, await preview(bucket, path, headers, signal).catch(problem)),
      details(bucket, path, headers)),
  ];
}
