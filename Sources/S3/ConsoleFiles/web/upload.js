// Uploads one file, in parts if it is large.
import { crc32 } from "./digests.js";
import { S3Error, call, escapeXML, text } from "./s3.js";

const PART_BYTES = 8 << 20;
const PART_LIMIT = 10000;
const ATTEMPTS = 7;
/** Browsers open six connections to a server, and the rest are left for browsing. */
export const CONNECTIONS = 4;

let sending = 0;
const waiting = [];

/** Runs `work` as soon as a connection is free, which also limits the bytes in memory. */
async function inTurn(work) {
  if (sending < CONNECTIONS) sending++;
  else await new Promise(resolve => { waiting.push(resolve); });
  try {
    return await work();
  } finally {
    if (waiting.length) waiting.shift()();
    else sending--;
  }
}

/** Sends a file or a part with its checksum, and adds its progress to `job.sent`. */
function put(job, blob, options) {
  let counted = 0;
  const onProgress = bytes => {
    job.sent += bytes - counted;
    counted = bytes;
  };
  const onRetry = () => {
    job.isRetrying = true;
    onProgress(0);
  };
  return inTurn(async () => {
    options.signal.throwIfAborted();
    const read = () => blob.arrayBuffer().catch(error => { throw new S3Error("Unreadable", error.message); });
    const bytes = await read();
    const headers = { ...options.headers, "x-amz-checksum-crc32": crc32(new Uint8Array(bytes)) };
    const reply = await call("PUT", job.bucket, job.name, { ...options, headers, body: blob, attempts: ATTEMPTS, onProgress, onRetry })
      .catch(async error => {
        // A file that has changed meanwhile fails like a lost connection.
        if (error.code === "Unreachable") await read();
        throw error;
      });
    job.isRetrying = false;
    onProgress(blob.size);
    return reply;
  });
}

async function putParts(job, uploadId) {
  const { file, stop } = job;
  const partBytes = Math.max(PART_BYTES, Math.ceil(file.size / PART_LIMIT));
  const parts = [];
  let begun = 0;
  const work = async () => {
    while (begun * partBytes < file.size) {
      const partNumber = ++begun;
      const blob = file.slice((partNumber - 1) * partBytes, partNumber * partBytes);
      const { headers } = await put(job, blob, { query: { uploadId, partNumber }, signal: stop.signal });
      parts[partNumber - 1] = `<Part><PartNumber>${partNumber}</PartNumber><ETag>${escapeXML(headers.get("etag"))}</ETag></Part>`;
    }
  };
  // The first failure stops the other parts.
  await Promise.all(Array.from({ length: CONNECTIONS }, () => work().catch(error => stop.abort(error))));
  stop.signal.throwIfAborted();
  return `<CompleteMultipartUpload>${parts.join("")}</CompleteMultipartUpload>`;
}

/** Uploads `job.file`. Unless the job `replaces`, an existing object stays, and the code is PreconditionFailed. */
export async function upload(job) {
  const { bucket, name, file, stop: { signal } } = job;
  const type = { "content-type": file.type };
  const condition = { "if-none-match": !job.replaces && "*" };
  if (file.size <= PART_BYTES) {
    await put(job, file, { headers: { ...type, ...condition }, signal });
    return;
  }
  // The completion would find that out too, but only after all bytes have been sent.
  if (!job.replaces && await call("HEAD", bucket, name, { signal }).catch(() => null)) throw new S3Error("PreconditionFailed");
  signal.throwIfAborted();
  // This call is not cancelled, because only its response tells which upload to abort.
  const { xml } = await call("POST", bucket, name, { query: { uploads: "" }, headers: type, attempts: ATTEMPTS });
  const query = { uploadId: text(xml, "UploadId") };
  try {
    const body = await putParts(job, query.uploadId);
    const completion = await call("POST", bucket, name, { query, headers: condition, body, attempts: ATTEMPTS });
    if (!text(completion.xml, "ETag")) throw new S3Error("Unreachable", "the response has ended early");
  } catch (error) {
    // The first error is the one to report. A lifecycle rule can remove the parts that remain.
    await call("DELETE", bucket, name, { query }).catch(() => null);
    throw error;
  }
}
