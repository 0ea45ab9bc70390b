import js from '@eslint/js';
import { defineConfig } from 'eslint/config';
import globals from 'globals';
import typescript from 'typescript-eslint';

export default defineConfig(
  js.configs.recommended,
  { files: ['**/*.{ts,mts,cts,tsx}'], extends: [typescript.configs.recommended] },
  { files: ['**/*.jsx'], languageOptions: { parserOptions: { ecmaFeatures: { jsx: true } } } },
  { languageOptions: { globals: globals.browser } },
  // The console runs only in a browser. Its tests run in Node, and pass functions to a browser.
  { ignores: ['agent/web/console/**'], languageOptions: { globals: globals.node } },
);
