// What all views share: elements, addresses, wording and dialogs. No text is ever parsed as HTML.

/** Creates an element. Properties with a hyphen are attributes, and children that are false are left out. */
export function h(tag, properties, ...children) {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(properties)) {
    if (name.includes("-") || name === "role") element.setAttribute(name, value);
    else element[name] = value;
  }
  element.append(...children.flat(2).filter(Boolean));
  return element;
}

export function icon(name) {
  const [svg, use] = ["svg", "use"].map(tag => document.createElementNS("http://www.w3.org/2000/svg", tag));
  use.setAttribute("href", `#${name}`);
  svg.setAttribute("aria-hidden", "true");
  svg.append(use);
  return svg;
}

/** @type {(label: string, onclick: Function, properties?: object) => HTMLButtonElement} */
export const button = (label, onclick, { symbol = "", ...properties } = {}) =>
  h("button", { type: "button", onclick, ...properties }, symbol && icon(symbol), label);

/** Returns the address of a folder or an object. It is a fragment, in which browsers leave `..` alone. */
export function address(bucket, path = "", options = {}) {
  const query = String(new URLSearchParams(Object.entries(options).filter(([, value]) => value)));
  return `#/${bucket}/${path.split("/").map(encodeURIComponent).join("/")}${query && "?"}${query}`;
}

/** Returns what the address names: `bucket`, `path`, and a folder's `find`, `after` and `view`. */
export function place() {
  const [, bucket = "", encoded = "", query] = location.hash.match(/^#\/([a-z0-9.-]+)\/?([^?]*)\??(.*)$/) ?? [];
  // Unlike decodeURIComponent, this accepts a mistyped escape.
  const path = new URLSearchParams(`path=${encoded.replace(/[+&]/g, encodeURIComponent)}`).get("path");
  const isFolder = Boolean(bucket) && (path === "" || path.endsWith("/"));
  return { ...Object.fromEntries(new URLSearchParams(query)), bucket, path, isFolder };
}

export const refresh = () => dispatchEvent(new Event("refresh"));
export const parentOf = path => path.replace(/[^/]*\/?$/, "");
export const isPicture = name => /\.(jpe?g|png|gif|webp)$/i.test(name);

/** Returns a name as text, with escapes for the characters that would hide or reorder parts of it. */
export const shown = name => h("bdi", {}, name.replace(/[\p{Cc}\u202a-\u202e\u2066-\u2069]/gu,
  character => `\\u{${character.codePointAt(0).toString(16)}}`) || "(no name)");

export const count = (number, noun) => `${number.toLocaleString("en")} ${noun}${number === 1 ? "" : "s"}`;

export function size(bytes) {
  const step = [1, 2, 3, 4].filter(power => bytes >= 1000 ** power * 0.99995).length;
  return step ? `${(bytes / 1000 ** step).toFixed(1)} ${"kMGT"[step - 1]}B` : count(bytes, "byte");
}

const timeFormat = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "short" });
export const time = milliseconds => (milliseconds ? timeFormat.format(milliseconds) : "");

/** Returns the heading of a view, with links to the folders above. */
export function trail(bucket, path) {
  const names = [bucket, ...(path ? path.replace(/\/$/, "").split("/") : [])];
  const link = (name, depth) => h("a", {
    href: address(bucket, names.slice(1, depth + 1).map(folder => `${folder}/`).join("")),
  }, shown(name));
  return h("div", { className: "trail" },
    h("nav", { "aria-label": "Folders above" }, h("a", { href: "#/" }, "Buckets"), names.slice(0, -1).map(link)),
    h("h1", { tabIndex: -1 }, shown(names[names.length - 1])));
}

const TRY_LATER = "Try again in a moment. If that fails too, ask the operator to run weed status.";
const ADVICE = {
  AccessDenied: ["Your key may not do this.", "Sign in with another key, or ask the operator for this right."],
  InvalidAccessKeyId: ["This access key is unknown, disabled or expired.", "Check it, or ask the operator for a new one."],
  SignatureDoesNotMatch: ["The secret key is wrong.", "Sign in with the secret that belongs to this access key."],
  Unreachable: ["The server does not respond.", "Check your connection, and try again."],
  NoSuchBucket: ["This bucket does not exist.", "Choose one from the list of buckets."],
  NoSuchKey: ["This object does not exist.", "It may have been deleted. Look for it in its folder."],
  NoSuchUpload: ["The server no longer has this upload.", "Try again."],
  BucketNotEmpty: ["This bucket is not empty.", "Delete its objects first."],
  InvalidBucketName: ["A bucket cannot have this name.", "Choose another."],
  KeyTooLongError: ["The name is too long.", "Shorten it, or choose a folder further up."],
  QuotaExceeded: ["The bucket has reached its quota.", "Delete objects, or ask the operator to raise it."],
  InsufficientStorage: ["The server's disks are full.", "Delete objects, or ask the operator for more space."],
  ProxyLimit: ["A proxy refuses requests of this size.", "Ask the operator to raise its limit."],
  ServiceUnavailable: ["The storage is unavailable.", TRY_LATER],
  SlowDown: ["The server is busy.", TRY_LATER],
  Unreadable: ["The file cannot be read.", "It may have been changed or moved. Choose it again."],
  LeadingSlash: ["This gateway cannot reach names that begin with a slash.", "Use one without -s3.dropLeadingSlashes."],
  TooMany: ["These are too many at once.", "Choose fewer, or use a client such as rclone."],
};

/** Says what has failed and what to do, followed by the server's own words. */
export function problem(error, ...more) {
  const [what, remedy] = ADVICE[error.code] ?? ["That has failed.", TRY_LATER];
  // The gateway's text for a wrong signature is about proxies, which cannot be the cause here.
  const detail = error.code !== "SignatureDoesNotMatch" && error.message;
  return h("div", { className: "problem", role: "alert" },
    h("p", {}, h("strong", {}, what), " ", remedy), detail && h("small", {}, "Details: ", detail), more);
}

let noticeTimer;

/** Confirms for a few seconds that something is done. */
export function notify(message) {
  const notice = document.getElementById("notice");
  notice.textContent = message;
  clearTimeout(noticeTimer);
  noticeTimer = setTimeout(() => { notice.textContent = ""; }, 5000);
}

/**
 * Opens a dialog whose main button runs `action`. It closes after a success unless `staysOpen`, and shows a failure.
 * The returned `signal` tells that it has closed.
 */
export function dialog(title, content, { label = "", action = null, isDangerous = false, staysOpen = false }) {
  const closing = new AbortController();
  const failure = h("div", {});
  const submit = h("button", { className: isDangerous ? "danger" : "primary", hidden: !label }, label);
  const cancel = button(label && !staysOpen ? "Cancel" : "Close", () => box.close());
  const fail = error => failure.replaceChildren(problem(error));
  const onsubmit = async event => {
    event.preventDefault();
    submit.disabled = true;
    failure.replaceChildren();
    try {
      await action(closing.signal);
      if (!staysOpen) box.close();
    } catch (error) {
      fail(error);
    }
    submit.disabled = false;
  };
  const onclose = () => {
    closing.abort();
    box.remove();
  };
  const box = h("dialog", { onclose, "aria-labelledby": "dialog-title" }, h("form", { onsubmit },
    h("h2", { id: "dialog-title" }, title), content, failure, h("div", { className: "buttons" }, cancel, submit)));
  document.body.append(box);
  box.showModal();
  addEventListener("hashchange", () => box.close(), { signal: closing.signal });
  return { submit, fail, signal: closing.signal };
}

export const field = (label, input) => h("label", { className: "field" }, label, input);
export const textInput = properties =>
  h("input", { required: true, spellcheck: false, autocapitalize: "off", autocomplete: "off", ...properties });

export const emptyState = (symbol, title, ...more) =>
  h("div", { className: "empty" }, icon(symbol), h("h2", {}, title), more);
