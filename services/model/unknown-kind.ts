/**
 * Ends a dispatch on a kind. It compiles only if all kinds were handled, and throws for one that another version has
 * sent or stored. `field` holds the kind; the rest of `value` may be file content, and stays out of the message.
 */
export function unknownKind(value: never, field?: string): never {
  throw new TypeError(`this version does not know the kind "${field ? value[field] : value}"`);
}
