import { EventEmitter } from "node:events";
import { setFlagsFromString } from "node:v8";

/** By how many percent the heap may grow before V8 collects it. A replica starts with the first (node-arguments.ts). */
const GROWTH = { usual: 100, tight: 25 };

/** Tells the allocator (volume/allocator.ts). */
export const tightness = new EventEmitter<{ change: [isTight: boolean] }>();

let holders = 0;

export const isHeapTight = (): boolean => holders > 0;

function change(isTight: boolean): void {
  setFlagsFromString(`--heap-growing-percent=${isTight ? GROWTH.tight : GROWTH.usual}`);
  tightness.emit("change", isTight);
}

/** For work that holds many paths or buffers: the heap must not double meanwhile. That costs processor time. */
export function tightHeap(): Disposable {
  const stack = new DisposableStack();
  if (holders++ === 0) change(true);
  stack.defer(() => void (--holders === 0 && change(false)));
  return stack;
}

/** Counts tasks that hold buffers, and keeps the heap tight while more than `usualMax` are under way. */
export class Crowd {
  private size = 0;

  constructor(private readonly usualMax: number) {}

  join(): Disposable {
    const stack = new DisposableStack();
    // Of any tasks that are too many, the last one to join saw that. So one of them always holds the heap tight.
    if (++this.size > this.usualMax) stack.use(tightHeap());
    stack.defer(() => void this.size--);
    return stack;
  }
}
