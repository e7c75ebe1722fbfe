import type { SetAttributesRequest } from "#gen/file_ops_service_pb.js";
import { asHint } from "../../model/async/hint.js";
import { bytesOfSpelling, xattrNameOf } from "../../model/paths/spelling.js";
import type { ApiDependencies } from "../dependencies.js";
import { checkMode, checkUpdateTime, refuse, refuseConditions } from "../grpc/fields.js";
import type { Handler } from "../grpc/services.js";
import { type AskedEdit, fromEdit } from "./edits.js";

const XATTR_BYTES_MAX = 64 * 1024;
/** The longest name of an extended attribute. Linux allows 255 bytes, of which the prefix "user." takes 5. */
const XATTR_NAME_BYTES_MAX = 250;

export const setAttributes =
  ({ mutations }: ApiDependencies): Handler<"setAttributes"> =>
  async (request, context) => {
    const { path, options } = fromEdit(request, mutations);
    const asked = fromAttributes(request);
    // If the look fails, the change meets the same trouble and reports it.
    if ((await asHint(mutations.files.peek(path)))?.type !== "directory")
      return { result: await mutations.run({ path, ...asked }, options, context) };
    // The mode of a directory decides who reaches all that is below it.
    context.rights.demandTree("write", path);
    refuseConditions(options.precondition, "options.precondition");
    if (request.updateTime) refuse("update_time", `must be unset, because ${path} is a directory`);
    const { mode, xattrs } = asked;
    const intent = { path, kind: "MAKE_DIRECTORY", keepsDirectory: true, source: undefined, mode, xattrs } as const;
    return { result: await mutations.run(intent, options, context) };
  };

/** Reads the attributes to change. Throws INVALID_ARGUMENT when there are none. */
export function fromAttributes(
  request: Pick<SetAttributesRequest, "mode" | "updateTime" | "setXattrs" | "removeXattrs">,
  within = "",
): AskedEdit {
  const { mode, updateTime, setXattrs, removeXattrs } = request;
  const set = Object.entries(setXattrs);
  if (mode === undefined && !updateTime && set.length === 0 && removeXattrs.length === 0)
    refuse(`${within}mode`, "or another attribute must be given");
  for (const name of set.map(([key]) => key)) checkXattrName(name, `${within}set_xattrs`);
  for (const name of removeXattrs) checkXattrName(name, `${within}remove_xattrs`);
  if (set.reduce((sum, [name, value]) => sum + Buffer.byteLength(name) + value.length, 0) > XATTR_BYTES_MAX)
    refuse(`${within}set_xattrs`, `must be at most ${XATTR_BYTES_MAX} bytes together`);
  return {
    kind: "ATTRIBUTES",
    source: { from: "base" },
    mode: checkMode(mode, `${within}mode`),
    mtimeNs: checkUpdateTime(updateTime, `${within}update_time`) ?? "keep",
    xattrs: { set: setXattrs, remove: removeXattrs },
  };
}

function checkXattrName(name: string, field: string): void {
  const bytes = bytesOfSpelling(name);
  if (name === "" || name.includes("\0") || bytes.length > XATTR_NAME_BYTES_MAX)
    refuse(field, `must have names of 1 to ${XATTR_NAME_BYTES_MAX} bytes`);
  if (xattrNameOf(bytes) !== name)
    refuse(field, "must have escapes only in names that are not UTF-8, as StatFile shows them");
}
