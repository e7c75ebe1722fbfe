import { useState } from "preact/hooks";
import { FileType, RevisionKind } from "#gen/common_pb.js";
import { files, recovery, unlessNotFound } from "../data/api.js";
import { useQuery } from "../data/query.js";
import { type Arguments, go, linkTo, typedPath } from "../data/route.js";
import { useSession } from "../data/session.js";
import { Operations } from "../operations/operations.js";
import { nameOf, visible } from "../parts/format.js";
import { PageHead } from "../parts/layout.js";
import { isWithin } from "../parts/names.js";
import { Loaded, Notice } from "../parts/status.js";
import { PathLink } from "../parts/text.js";
import { Past } from "../past/past.js";
import { pointIn } from "../past/point.js";
import { Protection } from "../protection/protection.js";
import { Directory } from "./directory.js";
import { FileHistory } from "./file-history.js";
import { Sizes } from "./sizes.js";

/** A deleted file still has its page. Any other missing path is shown as it last was. */
async function typeAt(path: string, signal: AbortSignal): Promise<"file" | "directory" | "missing"> {
  if (path === "") return "directory";
  const live = await files.statFile({ path }, { signal }).catch(unlessNotFound);
  if (live) return live.file?.type === FileType.DIRECTORY ? "directory" : "file";
  const history = await recovery.listRevisions({ path, pageSize: 1 }, { signal }).catch(unlessNotFound);
  const kind = history?.revisions[0]?.kind ?? RevisionKind.REMOVE_DIRECTORY;
  return kind === RevisionKind.REMOVE_DIRECTORY || kind === RevisionKind.MAKE_DIRECTORY ? "missing" : "file";
}

export function Files({ args }: { args: Arguments }) {
  const { path = "", view } = args;
  // Another directory opens in the same view, and at the same point.
  const kept = { view, ...pointIn(args) };
  return (
    <>
      <PathBar path={path} kept={kept} />
      <Elsewhere path={path} />
      {view === "past" ? <Past path={path} args={args} /> : <Present path={path} args={args} />}
    </>
  );
}

/** Shows the way to a caller that may read only other parts of the volume. */
function Elsewhere({ path }: { path: string }) {
  const { readablePaths } = useSession();
  if (readablePaths.length === 0 || readablePaths.some((tree) => isWithin(path, tree))) return null;
  return (
    <Notice tone="info">
      You may read:{" "}
      {readablePaths.map((tree, at) => (
        <span key={tree}>
          {at > 0 && ", "}
          <PathLink path={tree} />
        </span>
      ))}
    </Notice>
  );
}

function Present({ path, args }: { path: string; args: Arguments }) {
  const { view, tab } = args;
  const type = useQuery(path, (signal) => typeAt(path, signal));
  return (
    <>
      {!type.data && <PageHead title={visible(nameOf(path)) || "Files"} />}
      <Loaded query={type}>
        {(found) => {
          if (found === "file") return <FileHistory path={path} args={args} />;
          if (view === "protection") return <Protection path={path} started={args.capture} />;
          if (view === "sizes") return <Sizes key={tab} path={path} hasFiles={tab !== "directories"} />;
          if (found === "missing" && !view) return <Past path={path} args={args} />;
          if (found === "missing" || view === "operations")
            return <Operations path={path} tab={tab} isMissing={found === "missing"} />;
          return <Directory path={path} />;
        }}
      </Loaded>
    </>
  );
}

function PathBar({ path, kept }: { path: string; kept: Arguments }) {
  const [text, setText] = useState("");
  const names = path === "" ? [] : path.split("/");
  const open = (event: Event): void => {
    event.preventDefault();
    go(linkTo("files", { path: typedPath(text), ...kept }));
  };
  return (
    <div class="path-bar">
      <nav aria-label="Path">
        <ol>
          {["", ...names.map((_, at) => names.slice(0, at + 1).join("/"))].map((each) => (
            <li key={each} aria-current={each === path}>
              <PathLink path={each} text={nameOf(each) || "Volume"} args={kept} />
            </li>
          ))}
        </ol>
      </nav>
      <form onSubmit={open}>
        <input
          aria-label="Go to a path"
          placeholder="Go to a path…"
          autoCapitalize="off"
          value={text}
          onInput={(event) => setText(event.currentTarget.value)}
        />
      </form>
    </div>
  );
}
