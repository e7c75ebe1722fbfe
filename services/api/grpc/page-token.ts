import { refuse } from "./fields.js";

export const toPageToken = (text: string): string => Buffer.from(text).toString("base64url");

export function fromPageToken(token: string): string {
  const text = Buffer.from(token, "base64url").toString();
  if (toPageToken(text) !== token) refuseToken();
  return text;
}

export function refuseToken(): never {
  refuse("page_token", "must be the next_page_token of an earlier answer");
}
