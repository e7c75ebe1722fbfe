import { Code } from "@connectrpc/connect";
import { useEffect, useState } from "preact/hooks";
import { hasCode, SIGNED_OUT, token } from "./data/api.js";
import { useQuery } from "./data/query.js";
import { showTo } from "./data/route.js";
import { readSession, SessionContext } from "./data/session.js";
import { SignIn } from "./pages/sign-in.js";
import { Loaded } from "./parts/status.js";
import { Shell } from "./shell.js";

/** How often a page learns that its replica still answers, and of other rights or a new mirror. */
const SESSION_MS = 5_000;

/** Asks the replica who the user is, then shows the console or asks for a token. */
export function App() {
  const [attempt, setAttempt] = useState(0);
  const [wantsName, setWantsName] = useState(false);
  const session = useQuery(String(attempt), readSession, SESSION_MS);
  useEffect(() => {
    addEventListener(SIGNED_OUT, session.reload);
    return () => removeEventListener(SIGNED_OUT, session.reload);
  }, [session.reload]);
  const signIn = (value: string): void => {
    token.value = value;
    setWantsName(false);
    setAttempt(attempt + 1);
  };
  const signOut = (): void => {
    showTo("");
    document.title = "Safefile";
    signIn("");
  };
  const isRefused = hasCode(session.error, Code.Unauthenticated);
  // Before any page reads the address.
  if (isRefused || session.data) showTo(session.data?.identity ?? "");
  if (wantsName || isRefused) return <SignIn error={session.error} onToken={signIn} />;
  if (session.data)
    return (
      <SessionContext.Provider value={{ ...session.data, error: session.error }}>
        <Shell onSignIn={() => setWantsName(true)} onSignOut={signOut} />
      </SessionContext.Provider>
    );
  return (
    <main class="alone">
      <Loaded query={session}>{() => null}</Loaded>
    </main>
  );
}
