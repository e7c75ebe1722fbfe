import type { ApiDependencies } from "../dependencies.js";
import type { Services } from "../grpc/services.js";
import { adoptFile } from "./adopt-file.js";
import { appendFile } from "./append-file.js";
import { copyFile } from "./copy-file.js";
import { deleteFile } from "./delete-file.js";
import { executeTransaction } from "./execute-transaction.js";
import { listFiles } from "./list-files.js";
import { makeDirectory } from "./make-directory.js";
import { makeLink } from "./make-link.js";
import { moveFile } from "./move-file.js";
import { patchFile } from "./patch-file.js";
import { readFile } from "./read-file.js";
import { readFiles } from "./read-files.js";
import { setAttributes } from "./set-attributes.js";
import { statFile } from "./stat-file.js";
import { uploadFile } from "./upload-file.js";
import { watchFiles } from "./watch-files.js";
import { writeFile } from "./write-file.js";
import { writeFiles } from "./write-files.js";

/** The handlers of FileOpsService. */
export const fileOpsService = (on: ApiDependencies): Services["fileOps"] => ({
  statFile: statFile(on),
  listFiles: listFiles(on),
  readFile: readFile(on),
  readFiles: readFiles(on),
  writeFile: writeFile(on),
  writeFiles: writeFiles(on),
  uploadFile: uploadFile(on),
  appendFile: appendFile(on),
  patchFile: patchFile(on),
  deleteFile: deleteFile(on),
  moveFile: moveFile(on),
  copyFile: copyFile(on),
  makeDirectory: makeDirectory(on),
  makeLink: makeLink(on),
  adoptFile: adoptFile(on),
  setAttributes: setAttributes(on),
  executeTransaction: executeTransaction(on),
  watchFiles: watchFiles(on),
});
