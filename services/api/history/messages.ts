import type { FileInfo } from "#gen/common_pb.js";
import type { PastEntry } from "../../past/state.js";
import { toFileInfo } from "../grpc/messages.js";

/** Converts a historical entry to an item of a listing, without extended attributes. */
export function toListedEntry(volume: string, { file, isDated }: PastEntry): FileInfo {
  const message = toFileInfo(volume, file);
  message.xattrs = {};
  message.plainMode = message.selinuxType = undefined;
  if (!isDated) message.updateTime = undefined;
  return message;
}

/** Builds the sentence `It <why>.` from a phrase that describes a problem with a path. */
export const sentenceOf = (why: string): string => `It ${why}.`;
