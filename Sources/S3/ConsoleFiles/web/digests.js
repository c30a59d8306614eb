// SHA-256, HMAC and CRC-32. Browsers have no WebCrypto on plain HTTP, so these serve everywhere.

const primes = [];
for (let number = 2; primes.length < 64; number++) {
  if (primes.every(prime => number % prime)) primes.push(number);
}
const fraction = root => ((root % 1) * 2 ** 32) | 0;
const start = primes.slice(0, 8).map(prime => fraction(Math.sqrt(prime)));
const constants = primes.map(prime => fraction(Math.cbrt(prime)));
const rotate = (word, bits) => (word >>> bits) | (word << (32 - bits));
const bytesOf = data => (typeof data === "string" ? new TextEncoder().encode(data) : data);
const bigEndian = word => [word >>> 24, (word >>> 16) & 255, (word >>> 8) & 255, word & 255];

export const hex = bytes => Array.from(bytes, byte => byte.toString(16).padStart(2, "0")).join("");

/** Returns the digest of a text, or of less than 512 MiB of bytes. */
export function sha256(data) {
  const bytes = bytesOf(data);
  const padded = new Uint8Array(Math.ceil((bytes.length + 9) / 64) * 64);
  const view = new DataView(padded.buffer);
  padded.set(bytes);
  padded[bytes.length] = 0x80;
  view.setUint32(padded.length - 4, bytes.length * 8);
  const state = Int32Array.from(start);
  const words = new Int32Array(64);
  for (let offset = 0; offset < padded.length; offset += 64) {
    let [a, b, c, d, e, f, g, h] = state;
    for (let round = 0; round < 64; round++) {
      if (round < 16) {
        words[round] = view.getInt32(offset + 4 * round);
      } else {
        const early = words[round - 15];
        const late = words[round - 2];
        words[round] = words[round - 16] + (rotate(early, 7) ^ rotate(early, 18) ^ (early >>> 3))
          + words[round - 7] + (rotate(late, 17) ^ rotate(late, 19) ^ (late >>> 10));
      }
      const first = h + (rotate(e, 6) ^ rotate(e, 11) ^ rotate(e, 25)) + ((e & f) ^ (~e & g))
        + constants[round] + words[round];
      const second = (rotate(a, 2) ^ rotate(a, 13) ^ rotate(a, 22)) + ((a & b) ^ (a & c) ^ (b & c));
      [h, g, f, e, d, c, b, a] = [g, f, e, (d + first) | 0, c, b, a, (first + second) | 0];
    }
    [a, b, c, d, e, f, g, h].forEach((word, index) => { state[index] += word; });
  }
  return Uint8Array.from([...state].flatMap(bigEndian));
}

export function hmac(key, data) {
  const block = new Uint8Array(64);
  block.set(bytesOf(key).length > 64 ? sha256(key) : bytesOf(key));
  const keyed = (mask, bytes) => sha256(Uint8Array.from([...block.map(byte => byte ^ mask), ...bytes]));
  return keyed(0x5c, keyed(0x36, bytesOf(data)));
}

const remainders = Int32Array.from({ length: 256 }, (_, byte) => {
  let rest = byte;
  for (let bit = 0; bit < 8; bit++) rest = (rest >>> 1) ^ (rest & 1 ? 0xedb88320 : 0);
  return rest;
});

/** Returns the checksum in Base64, as S3's header has it. */
export function crc32(bytes) {
  let sum = -1;
  for (let index = 0; index < bytes.length; index++) sum = (sum >>> 8) ^ remainders[(sum ^ bytes[index]) & 255];
  return btoa(String.fromCharCode(...bigEndian(~sum)));
}
