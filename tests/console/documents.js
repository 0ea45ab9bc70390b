// Makes small PDFs and images. All contents are strings with one byte per character.

import { createHash } from 'node:crypto';

const fromHex = (hex) => Buffer.from(hex.replaceAll(' ', ''), 'hex').toString('latin1');
const toHex = (bytes) => Buffer.from(bytes, 'latin1').toString('hex');
const fromBits = (bits) => String.fromCharCode(...bits.match(/.{1,8}/g).map((byte) => parseInt(byte.padEnd(8, '0'), 2)));
const md5 = (bytes) => createHash('md5').update(bytes, 'latin1').digest('latin1');

// Each picture has 16 × 8 pixels. Its left half is black, and its right half is white.
export const PNG = atob('iVBORw0KGgoAAAANSUhEUgAAABAAAAAICAAAAADVHSBLAAAAFElEQVR4nGNkgIL/UJqJAQ3QRwAAg0kBDwOf9hsAAAAASUVORK5CYII=');
const JPEG = atob(`/9j/4AAQSkZJRgABAQAAAQABAAD/2wBDAAgGBgcGBQgHBwcJCQgKDBQNDAsLDBkSEw8UHRofHh0aHBwgJC4nICIsIxwcKDcpLDAxNDQ0Hyc5PTgyPC4z
  NDL/wAALCAAIABABAREA/8QAFAABAAAAAAAAAAAAAAAAAAAACP/EABQQAQAAAAAAAAAAAAAAAAAAAAD/2gAIAQEAAD8AP5/v/9k=`);
const JPEG_2000 = atob(`/0//UQApAAAAAAAQAAAACAAAAAAAAAAAAAAAEAAAAAgAAAAAAAAAAAABBwEB/1IADAAAAAEAAAQEAAH/XAAEQED/ZAAFAAF4/5AACgAAAAAAZAAB
  /5PfgpgRUFMZCqxczXPC5gAAYSEoGgAAAAAwjWH2P0U4R9ymiPuU0R9ymiPuU0R9ymiPuU0R9ymiPuU0R9ymiPuU0R9ymiPuU0R9ymiPuU0R9ymiPuU0R//Z`);
/** Group 4: runs of 0 white and 8 black pixels, the end of the line, seven equal lines, and the end of the picture. */
const FAX = fromBits(['001', '00110101', '000101', '1', '111'.repeat(7), '000000000001'.repeat(2)].join(''));
/** The segment of a page, and that of a region which is coded as a fax. */
const JBIG2 = fromHex('00000000 30 00 01 00000013 00000010 00000008 00000000 00000000 00 0000')
  + fromHex('00000001 26 00 01 0000001a 00000010 00000008 00000000 00000000 00 01') + FAX;

const PASSWORD_PADDING = fromHex('28bf4e5e4e758a4164004e56fffa01082e2e00b6d0683e802f0ca9fe6453697a');

export const textPage = (text, font = '/Subtype/Type1/BaseFont/Helvetica/Encoding/WinAnsiEncoding') => ({
  resources: `/Font<</F<</Type/Font${font}>>>>`,
  commands: `BT /F 16 Tf 20 100 Td <${toHex(text)}> Tj ET`,
});

export const scanPage = (filter, bits, picture) => ({
  picture: [picture, `/Subtype/Image/Width 16/Height 8/ColorSpace/DeviceGray/BitsPerComponent ${bits}/Filter/${filter}`],
  commands: '400 0 0 200 0 0 cm /I Do',
});

export const SCANS = [
  scanPage('DCTDecode', 8, JPEG),
  scanPage('JPXDecode', 8, JPEG_2000),
  scanPage('CCITTFaxDecode/DecodeParms<</K -1/Columns 16/Rows 8>>', 1, FAX),
  scanPage('JBIG2Decode', 1, JBIG2),
];

export function pdf(pages, { catalog = '', password } = {}) {
  const { trailer, encrypt } = password ? encryption(password) : { trailer: '', encrypt: (bytes) => bytes };
  const objects = [`<</Type/Catalog/Pages 2 0 R${catalog}>>`, ''];
  const add = (object) => `${objects.push(object)} 0 R`;
  const stream = (bytes, keys = '') => add(`<<${keys}/Length ${bytes.length}>>stream\n${encrypt(bytes, objects.length + 1)}\nendstream`);
  const kids = pages.map(({ commands, picture, resources = '', more = '' }) => {
    const used = picture ? `/XObject<</I ${stream(...picture)}>>` : resources;
    return add(`<</Type/Page/Parent 2 0 R/MediaBox[0 0 400 200]/Resources<<${used}>>/Contents ${stream(commands)}${more}>>`);
  });
  objects[1] = `<</Type/Pages/Count ${kids.length}/Kids[${kids.join(' ')}]>>`;
  let body = '%PDF-1.5\n';
  let table = `xref\n0 ${objects.length + 1}\n0000000000 65535 f \n`;
  for (const [at, object] of objects.entries()) {
    table += `${String(body.length).padStart(10, '0')} 00000 n \n`;
    body += `${at + 1} 0 obj\n${object}\nendobj\n`;
  }
  return `${body}${table}trailer\n<</Root 1 0 R/Size ${objects.length + 1}${trailer}>>\nstartxref\n${body.length}\n%%EOF\n`;
}

/** Revision 2 of the standard security handler (ISO 32000-1, section 7.6.3). */
function encryption(password) {
  const owner = 'o'.repeat(32);
  const key = md5(`${(password + PASSWORD_PADDING).slice(0, 32)}${owner}\xff\xff\xff\xffid`).slice(0, 5);
  return {
    trailer: `/ID[(id)(id)]/Encrypt<</Filter/Standard/V 1/R 2/P -1/O(${owner})/U<${toHex(rc4(key, PASSWORD_PADDING))}>>>`,
    encrypt: (bytes, number) => rc4(md5(key + String.fromCharCode(number, 0, 0, 0, 0)).slice(0, 10), bytes),
  };
}

function rc4(key, bytes) {
  const state = [...Array(256).keys()];
  let other = 0;
  function step(at, added) {
    other = (other + state[at] + added) % 256;
    [state[at], state[other]] = [state[other], state[at]];
    return state[(state[at] + state[other]) % 256];
  }
  for (const at of state.keys()) step(at, key.charCodeAt(at % key.length));
  other = 0;
  return bytes.replace(/./gs, (byte, at) => String.fromCharCode(byte.charCodeAt(0) ^ step((at + 1) % 256, 0)));
}
