import assert from "node:assert/strict";
import { test } from "node:test";
import { modeWithoutAcl } from "../../services/model/attributes/acl-text.js";
import {
  allowedForOwner,
  completedBy,
  metadataOf,
  NO_ATTRIBUTES,
  sameMetadata,
} from "../../services/model/attributes/file-metadata.js";
import { isTrivialNfs4Acl } from "../../services/model/attributes/xattrs.js";

const PLAIN = metadataOf({ mode: 0o644, owner: { uid: 1, gid: 1 } }, NO_ATTRIBUTES);
const withXattr = (name: string, value: string) => ({ ...PLAIN, systemXattrs: { [name]: Buffer.from(value) } });

test("without its ACL, a file gives nobody more than before", () => {
  assert.equal(modeWithoutAcl(0o664, "user::rw-\nuser:7:rw-\ngroup::r--\nmask::rw-\nother::r--\n"), 0o644);
  assert.equal(modeWithoutAcl(0o644, "user::rw-,user:eve:---:7,group::r--,mask::r--,other::r--"), 0o600);
  assert.equal(modeWithoutAcl(0o644, "group::r--\ngroup:7:---\nmask::r--\n"), 0o640);
  assert.equal(modeWithoutAcl(0o755, "group::r-x\ndefault:user:7:---\ndefault:group::---\n"), 0o755);
});

test("the type of a label is a change, and its level or its absence is none", () => {
  const label = (text: string) => withXattr("security.selinux", text);
  assert(sameMetadata(label("u:r:a_t:s0:c1,c2\0"), label("u:r:a_t:s0:c3\0")));
  assert(sameMetadata(label("u:r:a_t:s0"), PLAIN));
  assert(!sameMetadata(label("u:r:a_t:s0"), label("u:r:b_t:s0")));
  assert(!sameMetadata(withXattr("security.NTACL", "x"), PLAIN));
});

test("an older record takes the guards of the live file, and not its capabilities", () => {
  const systemXattrs = { "security.NTACL": Buffer.from("a"), "security.capability": Buffer.from("b") };
  const completed = completedBy({ ...PLAIN, systemXattrs: undefined }, { ...NO_ATTRIBUTES, systemXattrs });
  assert.deepEqual(completed, withXattr("security.NTACL", "a"));
  assert.deepEqual(allowedForOwner({ ...PLAIN, systemXattrs }, { uid: 1, gid: 2 }), completed);
});

test("an NFSv4 ACL is stored if it names somebody or is inherited", () => {
  const aclOf = (flags: number, who: string): Buffer => {
    const bytes = Buffer.alloc(20 + 4 * Math.ceil(who.length / 4));
    for (const [at, value] of [1, 0, flags, 1, who.length].entries()) bytes.writeUInt32BE(value, 4 * at);
    bytes.write(who, 20);
    return bytes;
  };
  const acls = [aclOf(0, "EVERYONE@"), aclOf(0x40, "GROUP@"), aclOf(0, "1234"), aclOf(1, "OWNER@")];
  assert.deepEqual(acls.map(isTrivialNfs4Acl), [true, true, false, false]);
});
