// Builds the ES module in dist/ and the CommonJS module in dist/cjs/. npm runs this script for this
// directory, and for the package.json in the repository's root, which a git URL requires.
import { execFileSync, execSync } from "node:child_process";
import { copyFileSync, existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";

process.chdir(import.meta.dirname);

// npm does not install the compilers of a directory that it links. The options override those that
// are inherited from the user's own npm command.
if (!existsSync("node_modules/esbuild") || !existsSync("node_modules/@typescript/native")) {
  execSync(
    "npm ci --prefix . --no-global --no-dry-run --include dev --include optional " +
      "--ignore-scripts --prefer-offline --no-audit --no-fund",
    { stdio: ["ignore", "ignore", "inherit"] },
  );
}

const { buildSync } = await import("esbuild");
const options = { bundle: true, platform: "node", target: "node26" };

// The thread's code is embedded as a string, which bundlers and test runners leave unchanged.
const thread = buildSync({ ...options, entryPoints: ["src/sessions/worker.ts"], write: false });
const define = { WORKER_SOURCE: JSON.stringify(thread.outputFiles[0].text) };

rmSync("dist", { recursive: true, force: true });
for (const [outdir, format, type] of [
  ["dist", "esm", "module"],
  ["dist/cjs", "cjs", "commonjs"],
]) {
  buildSync({ ...options, entryPoints: ["src/index.ts"], outdir, format, define });
  writeFileSync(`${outdir}/package.json`, JSON.stringify({ type }));
}

execFileSync(
  process.execPath,
  ["node_modules/@typescript/native/bin/tsc", "--emitDeclarationOnly"],
  {
    stdio: "inherit",
  },
);
// The declarations in the other folders are not part of the public interface.
for (const folder of [".", "stand-in"]) {
  mkdirSync(`dist/cjs/${folder}`, { recursive: true });
  for (const file of readdirSync(`dist/${folder}`).filter((name) => name.endsWith(".d.ts")))
    copyFileSync(`dist/${folder}/${file}`, `dist/cjs/${folder}/${file}`);
}
