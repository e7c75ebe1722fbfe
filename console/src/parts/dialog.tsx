import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import type { Action } from "../data/action.js";
import { ActionProblem } from "./status.js";

interface DialogProps {
  readonly title: string;
  /** The text of the button that runs `action`. */
  readonly verb: string;
  readonly action: Action;
  readonly isReady?: boolean;
  readonly onClose: () => void;
  readonly children: ComponentChildren;
}

/** Asks before a change. The browser keeps the focus inside, closes it on Escape, and gives the focus back. */
export function Dialog({ title, verb, action, isReady = true, onClose, children }: DialogProps) {
  const dialog = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    const element = dialog.current;
    element?.showModal();
    return () => element?.close();
  }, []);
  return (
    <dialog ref={dialog} aria-label={title} onClose={onClose}>
      <form onSubmit={action.run}>
        <h2>{title}</h2>
        {children}
        <div class="dialog-foot">
          <ActionProblem action={action} />
          <div class="actions">
            <button type="button" onClick={onClose}>
              {action.isBusy || action.error ? "Close" : "Cancel"}
            </button>
            <button type="submit" class="primary" disabled={!isReady} aria-busy={action.isBusy}>
              {verb}
            </button>
          </div>
        </div>
      </form>
    </dialog>
  );
}
