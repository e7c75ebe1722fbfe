import assert from "node:assert/strict";
import { pathHash } from "../../services/model/paths/path.js";
import { codeOf, type Name } from "../../services/volume/volume.js";
import { fails, path, put, type Rules, statOf } from "./environment.js";

/** Rules for calls that change names. */
export const NAMES: Rules = {
  "rename moves, replaces files, and fails without its source": async ({ volume }) => {
    const one = volume.control("one");
    const two = volume.control("two");
    const three = volume.control("three");
    await fails(volume.rename(one, two), "ENOENT");
    await put(volume, one, "first");
    await put(volume, two, "second");
    const { inode } = await statOf(volume, one);
    await volume.rename(one, two);
    assert.equal(await volume.stat(one), undefined);
    assert.equal((await statOf(volume, two)).inode, inode);
    assert.equal(await volume.readSmall(two), "first");
    await fails(volume.rename(one, two), "ENOENT");
    assert.equal(await volume.readSmall(two), "first");
    await fails(volume.rename(two, volume.control("none/two")), "ENOENT");
    await fails(volume.rename(volume.control("none/two"), three), "ENOENT");
    await fails(volume.rename(volume.control("two/in"), three), "ENOTDIR");
  },

  "rename between files and directories behaves as on Linux": async ({ volume }) => {
    const [file, empty, full, other] = ["file", "empty", "full", "other"].map((each) => volume.control(each)) as [
      Name,
      Name,
      Name,
      Name,
    ];
    await put(volume, file, "file");
    for (const directory of [empty, full, other]) await volume.makeDirectory(directory);
    await put(volume, volume.control("full/leaf"), "leaf");
    await fails(volume.rename(file, empty), "EISDIR");
    await fails(volume.rename(empty, file), "ENOTDIR");
    await assert.rejects(volume.rename(empty, full), (error: unknown) =>
      ["ENOTEMPTY", "EEXIST"].includes(codeOf(error) ?? ""),
    );
    await fails(volume.rename(full, volume.control("full/deeper")), "EINVAL");
    await volume.rename(full, empty);
    assert.deepEqual(await volume.list(empty), ["leaf"]);
    assert.equal(await volume.stat(full), undefined);
    await volume.rename(other, full);
    assert.deepEqual(await volume.list(full), []);
  },

  "rename between two names of one file does nothing": async ({ volume }) => {
    const one = volume.control("one");
    const two = volume.control("two");
    await put(volume, one, "same");
    await volume.link(one, two);
    await volume.rename(one, two);
    assert.equal((await statOf(volume, one)).links, 2);
    assert.equal((await statOf(volume, two)).links, 2);
  },

  "link gives a second name and never replaces": async ({ volume }) => {
    const one = volume.control("one");
    const two = volume.control("two");
    const three = volume.control("three");
    await fails(volume.link(one, two), "ENOENT");
    await put(volume, one, "first");
    await put(volume, three, "third");
    const before = await statOf(volume, one);
    await volume.link(one, two);
    const after = await statOf(volume, two);
    assert.equal(after.inode, before.inode);
    assert.equal(after.links, 2);
    assert(after.ctimeNs > before.ctimeNs, "a link changes the change time");
    assert.equal(after.mtimeNs, before.mtimeNs);
    await fails(volume.link(one, three), "EEXIST");
    await fails(volume.link(one, two), "EEXIST");
    await fails(volume.link(one, volume.control("none/two")), "ENOENT");
    await volume.unlink(one);
    assert.equal((await statOf(volume, two)).links, 1);
    await volume.rename(three, two);
    assert.equal((await statOf(volume, two)).links, 1);
    await volume.makeDirectory(volume.control("directory"));
    await fails(volume.link(volume.control("directory"), volume.control("four")), "EPERM");
  },

  "unlink, mkdir, rmdir and list": async ({ volume }) => {
    const directory = volume.control("directory");
    const leaf = volume.control("directory/leaf");
    assert.equal(await volume.list(directory), undefined);
    await fails(volume.removeDirectory(directory), "ENOENT");
    await volume.makeDirectory(directory);
    await fails(volume.makeDirectory(directory), "EEXIST");
    await fails(volume.makeDirectory(volume.control("none/deep")), "ENOENT");
    await fails(volume.unlink(leaf), "ENOENT");
    await put(volume, leaf, "leaf");
    await assert.rejects(volume.removeDirectory(directory), (error: unknown) =>
      ["ENOTEMPTY", "EEXIST"].includes(codeOf(error) ?? ""),
    );
    await fails(volume.removeDirectory(leaf), "ENOTDIR");
    await fails(volume.unlink(directory), "EISDIR");
    await fails(volume.list(leaf), "ENOTDIR");
    await put(volume, volume.control("directory/leaves"), "more");
    assert.deepEqual((await volume.list(directory))?.sort(), ["leaf", "leaves"]);
    await volume.unlink(leaf);
    await volume.unlink(volume.control("directory/leaves"));
    await volume.removeDirectory(directory);
    assert.equal(await volume.stat(directory), undefined);
  },

  "stat describes what is there": async ({ volume, outside }) => {
    const name = volume.control("one");
    assert.equal(await volume.stat(name), undefined);
    assert.equal(await volume.stat(volume.control("none/one")), undefined);
    await put(volume, name, "12345");
    assert.equal(await volume.stat(volume.control("one/two")), undefined);
    const stats = await statOf(volume, name);
    assert.equal(stats.type, "file");
    assert.equal(stats.sizeBytes, 5);
    assert.equal(stats.mode, 0o600);
    assert.equal(stats.links, 1);
    await put(volume, volume.control("two"), "");
    assert.notEqual((await statOf(volume, volume.control("two"))).inode, stats.inode);
    assert.equal((await statOf(volume, volume.control("."))).type, "directory");
    await outside.symlink("link", "nowhere");
    await outside.special("fifo");
    await outside.makeDirectory("directory");
    const types = (await volume.listLive("")).sort((left, right) => (left.name < right.name ? -1 : 1));
    assert.deepEqual(types, [
      { name: "directory", type: "directory" },
      { name: "fifo", type: "other" },
      { name: "link", type: "symlink" },
    ]);
    for (const { name: each, type } of types) {
      await using live = await volume.locate(path(each));
      assert.equal((await volume.stat(live))?.type, type);
    }
  },

  "a link is made with its owner and time, renamed over a file, and never followed": async (environment) => {
    const { volume, outside, mayGive } = environment;
    const target = Buffer.from("../caf\xe9", "latin1");
    const name = volume.control("link");
    const wanted = { mtimeNs: 10n ** 18n, owner: mayGive ? { uid: 12, gid: 34 } : undefined };
    const made = await volume.makeLink(name, target, wanted);
    assert.deepEqual([made.type, made.sizeBytes, made.mtimeNs], ["symlink", target.length, wanted.mtimeNs]);
    if (mayGive) assert.deepEqual(made.owner, wanted.owner);
    await assert.rejects(volume.makeLink(name, Buffer.from("other"), wanted), { code: "EEXIST" });
    await outside.write("file", "bytes");
    await using live = await volume.locate(path("file"));
    assert.equal(await volume.readLink(live), undefined);
    await volume.rename(name, live);
    assert.deepEqual([await volume.readLink(live), await volume.readLink(name)], [target, undefined]);
  },

  "I12: a directory gets rights in place, but not through a link": async ({ volume, outside }) => {
    await outside.makeDirectory("directory");
    await outside.symlink("link", "directory");
    const rights = await volume.rights(path("directory"));
    assert(rights);
    await volume.giveRights(path("directory"), 0o710, rights);
    await assert.rejects(volume.giveRights(path("link"), 0o777, rights), { name: "NotPlainError" });
    await assert.rejects(volume.giveRights(path("missing"), 0o777, rights), { code: "ENOENT" });
    assert.equal((await volume.peek(path("directory")))?.mode, 0o710);
  },

  "long and many names": async ({ volume }) => {
    const long = "n".repeat(200);
    const names = Array.from({ length: 50 }, (_, at) => `${pathHash(path(`${at}`))}.${long}`);
    await volume.makeDirectory(volume.control("many"));
    for (const name of names) await volume.createWith(volume.control(`many/${name}`), name, false);
    assert.deepEqual((await volume.list(volume.control("many")))?.sort(), names.toSorted());
  },
};
