import { useState } from "preact/hooks";
import { infoOf, token } from "../data/api.js";
import { PageHead } from "../parts/layout.js";
import { Problem } from "../parts/status.js";

export function SignIn({ error, onToken }: { error: unknown; onToken(token: string): void }) {
  const [text, setText] = useState("");
  const [mistake, setMistake] = useState("");
  const submit = (event: Event): void => {
    event.preventDefault();
    const given = text.trim().replace(/^bearer +/i, "");
    if (/^[!-~]{1,12000}$/.test(given)) onToken(given);
    else setMistake("This is no token: a token is one word of at most 12,000 ASCII characters. Copy it again.");
  };
  // That credentials are missing is no news here. That a token or a certificate was refused is.
  const isFirst = !token.value && infoOf(error)?.metadata.problem === "missing";
  return (
    <main class="alone">
      <form class="card form" onSubmit={submit}>
        <img src="icon.svg" alt="" width={44} height={44} />
        <PageHead title="Sign in to Safefile">Use the same token as for the command or a client.</PageHead>
        <Problem error={mistake || (!isFirst && error)} />
        <label>
          Token
          <input type="password" required value={text} onInput={(event) => setText(event.currentTarget.value)} />
        </label>
        <button type="submit" class="primary">
          Sign in
        </button>
        {!isFirst && (
          <button type="button" onClick={() => onToken("")}>
            Continue without a token
          </button>
        )}
        <small>The token stays in this tab until you sign out or close it.</small>
      </form>
    </main>
  );
}
