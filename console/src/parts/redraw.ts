import { useRef, useState } from "preact/hooks";

const REDRAW_MS = 200;

/** Draws the component again soon: once for all the events that a busy stream brings until then. */
export function useRedraw(): () => void {
  const [, setDrawn] = useState({});
  const isDue = useRef(false);
  return () => {
    if (isDue.current) return;
    isDue.current = true;
    setTimeout(() => {
      isDue.current = false;
      setDrawn({});
    }, REDRAW_MS);
  };
}
