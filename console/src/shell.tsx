import { Folder, Gauge, History, Lock, LogIn, LogOut, ScrollText, ShieldCheck, TriangleAlert } from "lucide-preact";
import { useErrorBoundary, useLayoutEffect, useRef } from "preact/hooks";
import { Cluster } from "./cluster/cluster.js";
import { token } from "./data/api.js";
import { linkTo, useRoute } from "./data/route.js";
import { useSession } from "./data/session.js";
import { Files } from "./files/files.js";
import { Incidents } from "./incidents/incidents.js";
import { Overview } from "./overview/overview.js";
import { Audit } from "./pages/audit.js";
import { Locks } from "./pages/locks.js";
import { callerName } from "./parts/format.js";
import { PageHead } from "./parts/layout.js";
import { Problem } from "./parts/status.js";
import { ThemeButton } from "./parts/theme.js";
import { Restores } from "./restores/restores.js";

const PAGES = [
  { name: "overview", title: "Overview", Icon: ShieldCheck, View: Overview },
  { name: "files", title: "Files", Icon: Folder, View: Files },
  { name: "restores", title: "Restores", Icon: History, View: Restores },
  { name: "locks", title: "Locks", Icon: Lock, View: Locks },
  { name: "incidents", title: "Incidents", Icon: TriangleAlert, View: Incidents },
  { name: "cluster", title: "Cluster", Icon: Gauge, View: Cluster },
  { name: "audit", title: "Audit", Icon: ScrollText, View: Audit },
];

export function Shell({ onSignIn, onSignOut }: { onSignIn(): void; onSignOut(): void }) {
  const session = useSession();
  const route = useRoute();
  // Other callers would be refused the cluster and the audit trail.
  const hidden = session.mayAdminister ? [] : ["cluster", "audit"];
  const hrefOf = (name: string) => linkTo(name, name === "files" ? { path: session.readablePaths[0] } : {});
  const main = useRef<HTMLElement>(null);
  // Another location is another page: it starts afresh, at its top, and a screen reader begins there.
  const place = JSON.stringify([route.page, route.args.path, route.args.id, route.args.view]);
  const before = useRef(place);
  useLayoutEffect(() => {
    if (before.current === place) return;
    before.current = place;
    main.current?.focus();
    scrollTo(0, 0);
  }, [place]);
  const sign = token.value ? "Sign out" : "Sign in with a token";
  return (
    <div class="shell">
      <header>
        <button type="button" class="skip" onClick={() => main.current?.focus()}>
          Skip to the content
        </button>
        <div class="brand">
          <img src="icon.svg" alt="" width={32} height={32} />
          <div>
            <strong>Safefile</strong>
            <small>Volume {session.volume}</small>
          </div>
        </div>
        <nav aria-label="Pages">
          {PAGES.filter(({ name }) => !hidden.includes(name)).map(({ name, title, Icon }) => (
            <a key={name} href={hrefOf(name)} aria-current={name === route.page ? "page" : undefined}>
              <Icon />
              {title}
            </a>
          ))}
        </nav>
        <div class="account">
          <div>
            <strong title={callerName(session.identity)}>{callerName(session.identity)}</strong>
            <small>Version {session.version}</small>
          </div>
          <ThemeButton />
          <button
            type="button"
            class="quiet"
            aria-label={sign}
            title={sign}
            onClick={token.value ? onSignOut : onSignIn}
          >
            {token.value ? <LogOut /> : <LogIn />}
          </button>
        </div>
      </header>
      <main ref={main} tabIndex={-1}>
        <Problem error={session.error}>What this page shows may be out of date.</Problem>
        <Page key={place} {...route} />
      </main>
    </div>
  );
}

function Page({ page, args }: ReturnType<typeof useRoute>) {
  const [error] = useErrorBoundary((thrown) => reportError(thrown));
  if (error) return <Problem error={error}>The console cannot show this page.</Problem>;
  const View = PAGES.find(({ name }) => name === page)?.View;
  return View ? <View args={args} /> : <PageHead title="No such page">Choose one from the menu.</PageHead>;
}
