// Signs S3 calls with the user's key, and sends them to the console's port.
import { hex, hmac, sha256 } from "./digests.js";

// The server passes calls on with this host, and only those gets that ask for a download.
const HOST = "console";
const INERT = {
  "response-content-type": "application/octet-stream",
  "response-content-disposition": "attachment",
  "response-cache-control": "no-store",
};
const ALGORITHM = "AWS4-HMAC-SHA256";
const UNSIGNED = "UNSIGNED-PAYLOAD";
const STALL_SECONDS = 120;
const URL_SECONDS = 3600;
const TRANSIENT = ["Unreachable", "RequestTimeout", "RequestTimeTooSkewed", "BadDigest", "InternalError",
  "ServiceUnavailable", "SlowDown"];
// A response to HEAD, or from a proxy, has no code.
const CODES = { 403: "AccessDenied", 404: "NoSuchKey", 413: "ProxyLimit", 502: "Unreachable",
  503: "ServiceUnavailable", 504: "Unreachable" };

/** The S3 address for shared links. */
export const endpoint = new URL(document.documentElement.dataset.endpoint.replace("*", location.hostname));

// The session's storage belongs to this tab and this port, and ends with the tab.
let key = JSON.parse(sessionStorage.getItem("key"));
let clockOffset = Number(sessionStorage.getItem("clockOffset"));

export class S3Error extends Error {
  constructor(code, message = "") {
    super(message);
    this.code = code;
  }
}

export const accessKey = () => key?.id;

/** Keeps a key if the gateway accepts it. */
export async function signIn(id, secret) {
  // A header cannot carry other characters.
  if (!/^[ -~]+$/.test(id)) throw new S3Error("InvalidAccessKeyId");
  key = { id, secret };
  try {
    await call("GET", "", "", { query: { "max-buckets": 1 } });
  } catch (error) {
    key = null;
    throw error;
  }
  sessionStorage.setItem("key", JSON.stringify(key));
}

export function signOut() {
  key = null;
  sessionStorage.clear();
}

// S3's documents have no attributes below the root, and escape all markup in texts. Unlike the browser's
// parser, these patterns also accept blanks before a document, and names with control characters.
export const elements = (xml, name) =>
  Array.from(xml.matchAll(new RegExp(`<${name}>(.*?)</${name}>`, "gs")), match => match[1]);
const ENTITIES = { amp: "&", lt: "<", gt: ">", quot: '"', apos: "'" };
export const text = (xml, name) => (elements(xml, name)[0] ?? "").replace(/&(#?)(\w+);/g,
  (_, isNumber, word) => (isNumber ? String.fromCodePoint(Number(`0${word}`)) : ENTITIES[word]));
export const escapeXML = value => value.replace(/[&<>]/g, character => `&#${character.charCodeAt(0)};`);
export const errorIn = xml => new S3Error(text(xml, "Code"), text(xml, "Hint") || text(xml, "Message"));

const encode = value => encodeURIComponent(value)
  .replace(/[!'()*]/g, character => `%${character.charCodeAt(0).toString(16).toUpperCase()}`);
const queryText = query => Object.keys(query).sort().map(name => `${encode(name)}=${encode(query[name])}`).join("&");
const signedPath = (bucket, name) => `/${bucket}${name && "/"}${name.split("/").map(encode).join("/")}`;

/** Returns the path to send. Browsers and proxies would resolve `.`, `..` and `//`, unless the slashes are encoded. */
function sentPath(bucket, name) {
  const path = signedPath(bucket, name);
  return /\/\.\.?(\/|$)|\/\//.test(path) ? `/${path.slice(1).replaceAll("/", "%2F")}` : path;
}

/** Returns the parts of a Signature Version 4 for the gateway's present time. */
function signer() {
  const time = new Date(Date.now() + clockOffset).toISOString().replace(/[-:]|\.\d+/g, "");
  const scope = `${time.slice(0, 8)}/us-east-1/s3/aws4_request`;
  const sign = (method, path, query, headers, payload) => {
    const names = Object.keys(headers).sort();
    const request = [method, path, queryText(query), ...names.map(name => `${name}:${headers[name]}`), "",
      names.join(";"), payload];
    const signed = [ALGORITHM, time, scope, hex(sha256(request.join("\n")))].join("\n");
    return hex([...scope.split("/"), signed].reduce(hmac, `AWS4${key.secret}`));
  };
  return { time, credential: `${key.id}/${scope}`, sign };
}

function presign(host, bucket, name, seconds, parameters) {
  const { time, credential, sign } = signer();
  const query = { ...parameters, "X-Amz-Algorithm": ALGORITHM, "X-Amz-Credential": credential, "X-Amz-Date": time,
    "X-Amz-Expires": seconds, "X-Amz-SignedHeaders": "host" };
  const signature = sign("GET", signedPath(bucket, name), query, { host }, UNSIGNED);
  return `${sentPath(bucket, name)}?${queryText(query)}&X-Amz-Signature=${signature}`;
}

export const sharedURL = (bucket, name, seconds) => endpoint.origin + presign(endpoint.host, bucket, name, seconds);

/** Returns the URL of a picture, which the gateway resizes as `size` says. */
export const pictureURL = (bucket, name, size) => presign(HOST, bucket, name, URL_SECONDS, { ...INERT, ...size });

export const downloadURL = (bucket, name) => presign(HOST, bucket, name, URL_SECONDS, {
  ...INERT, "response-content-disposition": `attachment; filename*=UTF-8''${encode(name.split("/").pop())}`,
});

/** Sends one request. Only XMLHttpRequest reports the progress of an upload. */
function send(method, bucket, name, { query = {}, headers = {}, body = null, signal = null, onProgress = null, isBinary = false }) {
  const parameters = method === "GET" ? { ...query, ...INERT } : query;
  const { time, credential, sign } = signer();
  const payload = body instanceof Blob ? UNSIGNED : hex(sha256(body ?? ""));
  const sent = { ...headers, "x-amz-date": time, "x-amz-content-sha256": payload };
  const signed = Object.fromEntries([["host", HOST], ...Object.entries(sent).filter(([field]) => field.startsWith("x-amz-"))]);
  const authorization = `${ALGORITHM} Credential=${credential}, SignedHeaders=${Object.keys(signed).sort().join(";")}, `
    + `Signature=${sign(method, signedPath(bucket, name), parameters, signed, payload)}`;
  // The object's own Cache-Control must not keep its details.
  const fields = { ...sent, authorization, "cache-control": method === "HEAD" && "no-cache" };
  return new Promise((resolve, reject) => {
    const request = new XMLHttpRequest();
    const abort = () => request.abort();
    let timer;
    const watch = () => {
      clearTimeout(timer);
      timer = setTimeout(abort, STALL_SECONDS * 1000);
    };
    request.onprogress = watch;
    request.upload.onprogress = event => {
      watch();
      onProgress?.(event.loaded);
    };
    request.onloadend = () => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", abort);
      if (request.status) resolve(replyTo(request, isBinary));
      else reject(signal?.aborted ? signal.reason : new S3Error("Unreachable"));
    };
    request.open(method, `${sentPath(bucket, name)}?${queryText(parameters)}`);
    request.responseType = "arraybuffer";
    for (const [field, value] of Object.entries(fields)) if (value) request.setRequestHeader(field, value);
    signal?.addEventListener("abort", abort);
    watch();
    request.send(body);
  });
}

async function replyTo(request, isBinary) {
  const headers = new Map(request.getAllResponseHeaders().split("\r\n").filter(Boolean)
    .map(line => [line.slice(0, line.indexOf(":")), line.slice(line.indexOf(":") + 2)]));
  // Signatures and the expiry of links go by the gateway's clock.
  clockOffset = Date.parse(headers.get("date")) - Date.now() || 0;
  sessionStorage.setItem("clockOffset", String(clockOffset));
  if (isBinary && request.status < 300) return { headers, bytes: request.response };
  const xml = new TextDecoder().decode(request.response);
  // A slow completion begins its response with status 200, and can fail after that.
  if (/^\s*(<\?xml[^>]*>\s*)?<Error>/.test(xml)) throw errorIn(xml);
  if (request.status >= 300) throw new S3Error(CODES[request.status] ?? "Refused", `status ${request.status}`);
  return { headers, xml };
}

const pause = (seconds, signal) => new Promise(resolve => {
  const end = () => {
    signal?.removeEventListener("abort", end);
    resolve();
  };
  setTimeout(end, seconds * 1000);
  signal?.addEventListener("abort", end);
});

/** Makes a call, and repeats it after a transient failure, with pauses that double. */
export async function call(method, bucket, name, options = {}) {
  for (let attempt = 1; ; attempt++) {
    options.signal?.throwIfAborted();
    try {
      return await send(method, bucket, name, options);
    } catch (error) {
      if (attempt >= (options.attempts ?? 2) || !TRANSIENT.includes(error.code)) throw error;
      options.onRetry?.();
      await pause(2 ** attempt / 4, options.signal);
    }
  }
}

export async function listBuckets(signal) {
  const { xml } = await call("GET", "", "", { signal });
  return elements(xml, "Bucket").map(entry => ({ name: text(entry, "Name"), created: Date.parse(text(entry, "CreationDate")) }));
}

/** Returns one page of a listing, with the token of the next. */
export async function list(bucket, { prefix, delimiter = "", limit = 1000, token = "" }, signal) {
  const query = { "list-type": 2, "encoding-type": "url", "max-keys": limit, prefix, delimiter, "continuation-token": token };
  const { xml } = await call("GET", bucket, "", { query, signal });
  const page = {
    folders: elements(xml, "CommonPrefixes").map(entry => ({ name: decodeURIComponent(text(entry, "Prefix")), isFolder: true })),
    objects: elements(xml, "Contents").map(entry => ({
      name: decodeURIComponent(text(entry, "Key")),
      size: Number(text(entry, "Size")),
      modified: Date.parse(text(entry, "LastModified")),
    })),
    next: text(xml, "NextContinuationToken"),
  };
  // With -dropLeadingSlashes, the prefix `/` lists the whole bucket.
  if ([...page.folders, ...page.objects].some(entry => !entry.name.startsWith(prefix))) throw new S3Error("LeadingSlash");
  return page;
}
