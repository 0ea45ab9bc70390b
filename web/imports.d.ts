// The imports that web/build resolves.

declare module '*?worker' {
  const script: string;
  export default script;
}

declare module '*.wasm' {
  const bytes: Uint8Array<ArrayBuffer>;
  export default bytes;
}
