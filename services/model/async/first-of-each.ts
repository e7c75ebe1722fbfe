import { eachOf } from "./each.js";
import { asHint } from "./hint.js";

/**
 * Searches for many items at once. Each item has places in which it may be, and gets the answer of the first that has
 * it. In each round, `search` is called once for each place, with all items whose turn it is there. A place whose search
 * fails counts as empty, so an undefined answer proves nothing.
 */
export async function firstOfEach<Item, Place, Answer>(
  items: readonly Item[],
  placesOf: (item: Item) => readonly Place[],
  parallel: number,
  search: (place: Place, items: Item[]) => Promise<readonly (Answer | undefined)[]>,
): Promise<(Answer | undefined)[]> {
  const answers: (Answer | undefined)[] = items.map(() => undefined);
  let open = items.map((item, at) => ({ item, at, places: placesOf(item) }));
  for (let round = 0; ; round++) {
    open = open.filter(({ at, places }) => answers[at] === undefined && round < places.length);
    if (open.length === 0) return answers;
    const byPlace = Map.groupBy(open, ({ places }) => places[round] as Place);
    await eachOf(byPlace, parallel, async ([place, some]) => {
      const asked = some.map(({ item }) => item);
      const found = await asHint(search(place, asked));
      for (const [index, { at }] of some.entries()) answers[at] = found?.[index];
    });
  }
}
