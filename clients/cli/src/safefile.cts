#!/usr/bin/env node
/**
 * Starts the bundled command, with a V8 code cache in the user's cache directory. The cache saves later runs a quarter
 * of their time. If it cannot be read or written, the command only runs slower. Node's own compile cache is not used:
 * Node 20 does not have it, and it omits the functions that V8 compiles lazily.
 *
 * This file is CommonJS, because Node takes longer to start an ES module.
 */
import crypto = require("node:crypto");
import channels = require("node:diagnostics_channel");
import fs = require("node:fs");
import path = require("node:path");
import url = require("node:url");
import vm = require("node:vm");

/**
 * The maximum number of cache files; the oldest are removed. Each version of the command and of Node has its own file.
 */
const FILES_MAX = 8;
const DIGEST_BYTES = 20;

/** The checksum at the start of a cache file. V8 does not verify cached code, and would crash on a torn file. */
const digestOf = (code: Uint8Array): Buffer => crypto.createHash("sha1").update(code).digest();

/**
 * Whether only the current user can write the file. Cached code runs with this user's rights, so no other file is
 * trusted. For example, under `sudo`, HOME may still be another user's directory.
 */
const isPrivate = ({ uid, mode }: fs.Stats): boolean => uid === process.geteuid?.() && (mode & 0o022) === 0;

function cacheDirectory(): string | undefined {
  const { XDG_CACHE_HOME = "", HOME = "" } = process.env;
  if (path.isAbsolute(XDG_CACHE_HOME)) return path.join(XDG_CACHE_HOME, "safefile");
  return path.isAbsolute(HOME) ? path.join(HOME, ".cache", "safefile") : undefined;
}

function readCache(file: string): Buffer | undefined {
  try {
    if (!isPrivate(fs.lstatSync(path.dirname(file)))) return undefined;
    const descriptor = fs.openSync(file, "r");
    const bytes = isPrivate(fs.fstatSync(descriptor)) ? fs.readFileSync(descriptor) : Buffer.alloc(0);
    fs.closeSync(descriptor);
    const code = bytes.subarray(DIGEST_BYTES);
    return digestOf(code).equals(bytes.subarray(0, DIGEST_BYTES)) ? code : undefined;
  } catch {
    return undefined;
  }
}

function writeCache(file: string, script: vm.Script): void {
  const directory = path.dirname(file);
  try {
    for (const each of [path.dirname(directory), directory]) {
      const isOwn = fs.statSync(path.dirname(each)).uid === process.geteuid?.();
      if (isOwn && !fs.existsSync(each)) fs.mkdirSync(each, { mode: 0o700 });
    }
    if (!isPrivate(fs.lstatSync(directory))) return;
    const newestFirst = fs
      .readdirSync(directory)
      .filter((name) => name.startsWith("code-"))
      .map((name) => path.join(directory, name))
      .sort((left, right) => fs.statSync(right).mtimeMs - fs.statSync(left).mtimeMs);
    for (const old of newestFirst.slice(FILES_MAX - 1)) fs.rmSync(old, { force: true });
    const code = script.createCachedData();
    const staged = `${file}.${process.pid}`;
    fs.writeFileSync(staged, Buffer.concat([digestOf(code), code]), { mode: 0o600 });
    fs.renameSync(staged, file);
  } catch {
    // The cache is optional. The next run tries to write it again.
  }
}

const filename = path.join(__dirname, "main.js");
const source = fs.readFileSync(filename, "utf8");
// Name the cache file after the bundle's digest, so that each build has its own cache. The bundle begins with
// `// <digest>`, and the slice takes 16 characters of that digest.
const name = `code-${source.slice(3, 19)}-${process.version}-${process.arch}`;
const directory = cacheDirectory();
const file = directory && path.join(directory, name);
const cachedData = file ? readCache(file) : undefined;
const script = new vm.Script(source, { filename, cachedData });
if (file && (cachedData === undefined || script.cachedDataRejected)) {
  // The cache holds only the functions that V8 has compiled during this run. So write it only after a run that
  // connected to a replica. A cache from a run such as `--help` would lack all the RPC code.
  let hasConnected = false;
  channels.subscribe("net.client.socket", () => {
    hasConnected = true;
  });
  process.once("exit", (code) => {
    if (code === 0 && hasConnected) writeCache(file, script);
  });
}
script.runInThisContext()(require, url.pathToFileURL(filename));
