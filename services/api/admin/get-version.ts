import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { VERSION } from "../../model/version.js";
import type { ApiDependencies } from "../dependencies.js";
import type { Handler } from "../grpc/services.js";

/** They are a hint for a person. */
const PATHS_MAX = 20;

/** With the hints, no page and no command has to make a call that is refused, and so recorded in the audit trail. */
export const getVersion =
  ({ mirror, storeMark }: ApiDependencies): Handler<"getVersion"> =>
  async (_request, { rights }) => {
    const mayAdminister = rights.mayAdminister();
    return {
      version: VERSION,
      readablePaths: await rights.readablePaths(PATHS_MAX),
      mayAdminister,
      hasMirror: mayAdminister && mirror !== undefined,
      storeInode: storeMark?.inode,
      storeCreateTime: storeMark?.createMs === undefined ? undefined : timestampFromMs(storeMark.createMs),
    };
  };
