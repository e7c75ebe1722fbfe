import type { JWTPayload } from "jose";
import { doubtful } from "./caller.js";
import type { IssuerEntry } from "./identity-file.js";
import { isInOneSpelling, tidied } from "./spelling.js";

/**
 * Extracts the caller's groups from a JWT, or returns why that is impossible.
 *
 * A policy may deny something to the members of a group, so ignoring a group could give the caller more rights. An
 * uncertain membership is therefore kept, and marked with `doubtful`. It grants nothing, but denials apply.
 */
export function groupsOf(payload: JWTPayload, entry: IssuerEntry): { groups: string[] } | { problem: string } {
  const { name, groupsClaim, missingGroups } = entry;
  if (groupsClaim === undefined) return { groups: [] };
  const listed = claimAt(payload, groupsClaim);
  if (listed === undefined) {
    // Refuse a token whose groups must be fetched separately. OpenID Connect lists such claims in `_claim_names`. Entra
    // ID does that for a user with over 200 groups.
    if (claimAt(payload._claim_names, groupsClaim) !== undefined || (groupsClaim === "groups" && payload.hasgroups))
      return { problem: `leaves its groups (${groupsClaim}) out, as issuers do when they are too many` };
    return { groups: missingGroups === "none" ? [] : [doubtful(`${name}/`)] };
  }
  const all: unknown[] = Array.isArray(listed) ? listed : [listed];
  if (!all.every((group) => typeof group === "string"))
    return { problem: `has groups (${groupsClaim}) that are no texts` };
  const groups = all.flatMap((group) => {
    if (isInOneSpelling(group)) return `${name}/${group}`;
    // The name is not canonical, so no policy can contain it. A `forbid` on its normalized form may still be meant for
    // this group, so keep that form as an uncertain membership.
    return isInOneSpelling(tidied(group)) ? doubtful(`${name}/${tidied(group)}`) : [];
  });
  return { groups: [...new Set(groups)] };
}

/**
 * Looks up a JWT claim. If no claim has exactly this name, the name is read as a dotted path into nested claims. Claim
 * names may contain dots themselves, so each split is tried.
 */
function claimAt(claims: unknown, name: string): unknown {
  if (typeof claims !== "object" || claims === null) return undefined;
  const own = (key: string): unknown => (Object.hasOwn(claims, key) ? Reflect.get(claims, key) : undefined);
  let found: unknown = own(name) ?? undefined;
  for (let dot = name.indexOf("."); found === undefined && dot >= 0; dot = name.indexOf(".", dot + 1))
    found = claimAt(own(name.slice(0, dot)), name.slice(dot + 1));
  return found;
}
