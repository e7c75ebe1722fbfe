/** The page and its arguments are in the URL's fragment: every view has a link, and no path reaches a proxy's log. */
import { useLayoutEffect, useState } from "preact/hooks";

export type Arguments = Readonly<Record<string, string | undefined>>;

export type LinkArguments = Readonly<Record<string, string | number | bigint | undefined>>;

export function linkTo(page: string, values: LinkArguments = {}): string {
  const given = Object.entries(values).flatMap(([name, value]) => ((value ?? "") === "" ? [] : [[name, `${value}`]]));
  return `#/${page}${given.length > 0 ? "?" : ""}${new URLSearchParams(given).toString().replaceAll("%2F", "/")}`;
}

export function go(link: string): void {
  location.hash = link;
}

/** Changes the link of the page that is shown, so that Back returns to it. */
export function remember(link: string): void {
  history.replaceState(history.state, "", link);
}

/** Who uses the tab: empty for nobody with a name, and undefined until the replica has answered. */
let viewer: string | undefined;
/** The page that somebody has lost last, to which the same person returns after signing in again. */
let withheld: { readonly owner: string; readonly link: string } | undefined;

/**
 * Each entry of the tab's history belongs to the person who has seen it, and nobody else gets its path in the address or
 * on the page: not after a sign-out or an expiry, and not by Back or a reload.
 */
export function showTo(identity: string): void {
  if (identity === viewer) return;
  viewer = identity;
  if (withheld?.owner === identity && location.hash === linkTo("overview")) replaceEntry(withheld.link);
  else guardEntry();
  if (identity !== "") withheld = undefined;
}

function guardEntry(): void {
  const owner: string | undefined = history.state?.owner;
  if (viewer === undefined || owner === viewer) return;
  if (owner !== undefined) {
    withheld = { owner, link: location.hash };
    replaceEntry(linkTo("overview"));
  } else if (viewer !== "") history.replaceState({ owner: viewer }, "");
}

function replaceEntry(link: string): void {
  history.replaceState(null, "", link);
  dispatchEvent(new HashChangeEvent("hashchange"));
}

// It comes before the listeners of pages, which then read the address that it has left.
addEventListener("hashchange", guardEntry);

export function useRoute(): { readonly page: string; readonly args: Arguments } {
  const [hash, setHash] = useState(location.hash);
  useLayoutEffect(() => {
    const update = () => setHash(location.hash);
    addEventListener("hashchange", update);
    return () => removeEventListener("hashchange", update);
  }, []);
  const [, page, query] = /^#\/([^?]*)(.*)$/.exec(hash) ?? [];
  return { page: page || "overview", args: Object.fromEntries(new URLSearchParams(query)) };
}

/** A path as people type it, in the one spelling that the service takes. */
export const typedPath = (text: string): string => text.normalize("NFC").replace(/^\/+(\.\/)?|\/+$/g, "");
