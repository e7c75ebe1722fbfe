import type { FileInfo } from "#gen/common_pb.js";
import type { PastEntry } from "../../past/state.js";
import { toFileInfo } from "../grpc/messages.js";

/** An entry of the past for a list, which has no extended attributes. */
export function toListedEntry(volume: string, { file, isDated }: PastEntry): FileInfo {
  const message = toFileInfo(volume, { ...file, xattrs: undefined, plainMode: undefined, selinuxType: undefined });
  if (!isDated) delete message.updateTime;
  return message;
}

/** Makes a sentence of words that follow a path. */
export const sentenceOf = (why: string): string => `It ${why}.`;
