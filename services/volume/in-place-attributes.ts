import { hasAnyXattr, hasXattr } from "../model/attributes/xattrs.js";
import type { FileCalls } from "./calls.js";
import { lacksXattrs, removeXattr } from "./native.js";
import { setTimeAt } from "./times.js";
import { type InPlaceAttributes, USER, unless } from "./volume.js";
import { writeXattrs } from "./xattr-writes.js";
import { xattrsAt } from "./xattrs.js";

/** Without root, `user.` attributes can be read and set only with these rights. */
export const OWNER_READS_AND_WRITES = 0o600;

/** `Volume.setInPlace`. It is idempotent, and at no step do others have a right that the final mode denies them. */
export async function setInPlace(calls: FileCalls, at: string, wanted: InPlaceAttributes): Promise<void> {
  const { mode, xattrs, mtimeNs } = wanted;
  if (mtimeNs !== undefined) await setTimeAt(at, mtimeNs);
  if (hasAnyXattr(xattrs) || !(await lacksXattrs(at, [USER]))) {
    await calls.chmod(at, mode | OWNER_READS_AND_WRITES);
    const found = (await xattrsAt(at)).extended.xattrs;
    for (const name of Object.keys(found))
      if (!Object.hasOwn(xattrs, name)) await unless(["ENODATA"], removeXattr(at, USER + name));
    const missing = Object.entries(xattrs).filter(([name, value]) => !hasXattr(found, name, value));
    await writeXattrs(
      at,
      missing.map(([name, value]) => [USER + name, value]),
    );
  }
  await calls.chmod(at, mode);
}
