// The viewer recognises files by their content, and finds those that values name.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { formatOf, readContent, SHOWN_BYTES_MAX, textOf } from '../viewer/content.js';
import { findNamed, searchNames } from '../viewer/finder.js';
import { seeded } from './support.js';

const KEY = 'xtapjjcjiudrlk3tmwyjgpuobabd';
const TREES = [
  tree('media', ['bills/acme/1.pdf', 'bills/beta/1.pdf', 'pub/e\u0301te\u0301 1.png', 'a%20b.png', 'a b.png', 'logo.png', 'paid', '1.5']),
  tree('storage', [`xt/ap/${KEY}`, 'old/logo.png', '7/scan.jpg']),
];
/** A value, what the viewer does, and with which files. */
const VALUES = [
  ...['', './', 'media/', '/media/', 'file://'].map((start) => [`${start}bills/acme/1.pdf`, 'opens', 'bills/acme/1.pdf']),
  ['bills\\beta\\1.pdf', 'opens', 'bills/beta/1.pdf'],
  ['/media/pub/%C3%A9t%C3%A9%201.png?v=2', 'opens', 'pub/e\u0301te\u0301 1.png'],
  ['a%20b.png', 'opens', 'a%20b.png'],
  [KEY, 'opens', `xt/ap/${KEY}`],
  ['{"id": "7\\/scan.jpg", "size": 5}', 'opens', '7/scan.jpg'],
  ['{7/scan.jpg,bills/beta/1.pdf}', 'offers', '7/scan.jpg', 'bills/beta/1.pdf'],
  ['1.pdf', 'offers', 'bills/acme/1.pdf', 'bills/beta/1.pdf'],
  ['logo.png', 'offers', 'logo.png', 'old/logo.png'],
  ['/media/a%20b.png', 'offers', 'a b.png', 'a%20b.png'],
  ['scan.jpg', 'offers', '7/scan.jpg'],
  ['https://other.example/logo.png', 'offers', 'logo.png', 'old/logo.png'],
  ['https://other.example/7/scan.jpg', 'offers', '7/scan.jpg'],
  ['file:///srv/storage/7/scan.jpg', 'offers', '7/scan.jpg'],
  ...['bills/gamma/1.pdf', '17/scan.jpg', 'new/logo.png', '/../logo.png', 'LOGO.png', 'paid', '1.5', '', '/%'].map((text) => [text]),
];
const FORMATS = [
  ['pdf', '%PDF-1.7\n', '\xef\xbb\xbf%PDF-1.4', 'Notice: line 3\n%PDF-1.4'],
  ['png', '\x89PNG\r\n\x1a\n'],
  ['jpg', '\xff\xd8\xff\xe0'],
  ['webp', 'RIFF\n\0\0\0WEBP'],
  ['svg', '<svg>', '\xef\xbb\xbf<?xml version="1.0"?>\n<!-- a -->\n<!DOCTYPE svg [<!ENTITY a "b">]>\n<svg a="b">'],
  ['txt', '<!doctype html><svg>', 'BMW;12;caf\xe9;\x80;Munich\r\n', '\xff\xfea\0b\0', 'It begins with %PDF-1.4'],
  ['bin', 'PK\x03\x04\0\0\n%PDF-1.4', '\0\x01\x02'],
];

function tree(name, paths, damaged = false) {
  return {
    name,
    async *entries({ onDamage }) {
      yield paths.map((path) => ({ kind: 'file', path }));
      yield [{ kind: 'symlink', path: 'link/scan.jpg' }];
      if (damaged) onDamage({});
    },
  };
}

test('a value opens a file only if it can mean no other', async () => {
  const matches = await findNamed(TREES, VALUES.map(([text]) => text));
  const outcome = ({ certain, files }) => [certain ? 'opens' : 'offers', ...files.map(({ entry }) => entry.path)];
  assert.deepEqual(matches.map((match, at) => [VALUES[at][0], ...match ? outcome(match) : []]), VALUES);
});

test('counts include the files that are not listed, and damage is reported each time', async () => {
  const trees = [tree('media', Array.from({ length: 30 }, (_, at) => `${at}/Reçu.pdf`), true)];
  const { count, files, incomplete } = await searchNames(trees, 'recu');
  assert.deepEqual([count, files.length, incomplete], [30, 20, true]);
  const [match] = await findNamed(trees, ['3/Reçu.pdf']);
  assert.deepEqual([match.count, match.certain, match.incomplete], [1, false, true]);
});

test('the content decides the format', () => {
  for (const [extension, ...heads] of FORMATS) {
    for (const head of heads) assert.equal(formatOf(Buffer.from(head, 'latin1')).extension, extension, head);
  }
});

test('a file is read whole only if it can be shown whole', async () => {
  function* split(bytes) {
    for (let at = 0; at < bytes.length; at += 70_001) yield bytes.subarray(at, at + 70_001);
  }
  const read = (bytes, size = bytes.length) => readContent({ size, chunks: split(bytes) });
  const pdf = Buffer.alloc(900_000, '%PDF-1.4 abcd');
  assert.ok(pdf.equals((await read(pdf)).bytes));
  assert.ok((await read(pdf, 2 ** 40)).bytes.length < pdf.length);
  const { bytes } = await read(Buffer.alloc(900_000, '€'));
  assert.equal(textOf(bytes), '€'.repeat(SHOWN_BYTES_MAX.text / 3));
});

test('mutated values and contents cause no error', async () => {
  const random = seeded(1);
  const samples = [...VALUES, ...FORMATS].flat();
  const pick = () => samples[random(samples.length)];
  const mutate = () => pick().slice(0, random(40)) + String.fromCharCode(random(256)) + pick().slice(random(40));
  const texts = Array.from({ length: 3000 }, mutate);
  for (const text of texts) assert.ok(formatOf(Buffer.from(text, 'latin1')).kind);
  for (const match of await findNamed(TREES, texts)) assert.ok(!match?.certain || match.count === 1);
});
