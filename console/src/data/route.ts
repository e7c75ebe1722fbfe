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
  history.replaceState(null, "", link);
}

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
