// typescript-eslint needs the API of TypeScript 6, so package.json gives that version the name
// "typescript". The compiler is "@typescript/native".
import js from "@eslint/js";
import typescript from "typescript-eslint";

export default [
  js.configs.recommended,
  ...typescript.configs.strict,
  {
    languageOptions: {
      globals: {
        AbortController: "readonly",
        AbortSignal: "readonly",
        console: "readonly",
        process: "readonly",
      },
    },
  },
];
