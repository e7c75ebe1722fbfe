/**
 * The Bloom filter over the paths in one section of a head table (section.ts). The filter is stored on disk, so its
 * hash function must never change.
 */

/** These give a false-positive rate of about 1 in 300. */
const BITS_PER_KEY = 12;
const PROBES = 8;

/** FNV-1a with 32 bits, then the final mix of MurmurHash3. */
export function bloomHashOf(key: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < key.length; at++) hash = Math.imul(hash ^ key.charCodeAt(at), 0x01000193);
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}

const bitOf = (hash: number, probe: number, filter: Uint8Array): number =>
  ((hash + Math.imul(probe, (hash >>> 17) | (hash << 15))) >>> 0) % (8 * filter.length);

export const emptyFilter = (keys: number): Buffer =>
  Buffer.alloc(Math.max(8, Math.ceil((keys * BITS_PER_KEY) / 8)) | 1);

export function addToFilter(filter: Uint8Array, hash: number): void {
  for (let probe = 0; probe < PROBES; probe++) {
    const bit = bitOf(hash, probe, filter);
    filter[bit >>> 3]! |= 1 << (bit & 7);
  }
}

export function filterOf(hashes: readonly number[]): Buffer {
  const filter = emptyFilter(hashes.length);
  for (const hash of hashes) addToFilter(filter, hash);
  return filter;
}

export function mayHold(filter: Uint8Array, hash: number): boolean {
  for (let probe = 0; probe < PROBES; probe++) {
    const bit = bitOf(hash, probe, filter);
    if ((filter[bit >>> 3]! & (1 << (bit & 7))) === 0) return false;
  }
  return true;
}
