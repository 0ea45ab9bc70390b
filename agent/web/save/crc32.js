/** Eight tables, so that the loop takes eight bytes at a time. */
const TABLES = new Int32Array(8 * 256);
for (let i = 0; i < 256; i++) {
  TABLES[i] = i;
  for (let bit = 0; bit < 8; bit++) TABLES[i] = (TABLES[i] >>> 1) ^ (TABLES[i] & 1 ? 0xedb88320 : 0);
}
for (let i = 256; i < TABLES.length; i++) TABLES[i] = (TABLES[i - 256] >>> 8) ^ TABLES[TABLES[i - 256] & 255];

/**
 * @param {Uint8Array} bytes
 * @param {number} [previous] the checksum of the bytes before these
 */
export function crc32(bytes, previous = 0) {
  let crc = ~previous;
  let at = 0;
  for (const end = bytes.length - 8; at <= end; at += 8) {
    crc =
      TABLES[1792 + ((crc ^ bytes[at]) & 255)] ^
      TABLES[1536 + (((crc >>> 8) ^ bytes[at + 1]) & 255)] ^
      TABLES[1280 + (((crc >>> 16) ^ bytes[at + 2]) & 255)] ^
      TABLES[1024 + ((crc >>> 24) ^ bytes[at + 3])] ^
      TABLES[768 + bytes[at + 4]] ^
      TABLES[512 + bytes[at + 5]] ^
      TABLES[256 + bytes[at + 6]] ^
      TABLES[bytes[at + 7]];
  }
  for (; at < bytes.length; at++) crc = (crc >>> 8) ^ TABLES[(crc ^ bytes[at]) & 255];
  return ~crc >>> 0;
}
