// The imports that agent/web/build resolves.

declare module '*?worker' {
  const script: string;
  export default script;
}

declare module '*?packed' {
  const files: [name: string, deflatedBase64: string][];
  export default files;
}

declare module '*.wasm' {
  const bytes: Uint8Array<ArrayBuffer>;
  export default bytes;
}

// A package without types.

declare module 'bcrypt-pbkdf' {
  const bcrypt: {
    pbkdf(pass: Uint8Array, passLength: number, salt: Uint8Array, saltLength: number, key: Uint8Array, keyLength: number, rounds: number): number;
  };
  export default bcrypt;
}
