/**
 * Creates the first instances of a class together, so that V8 gives the class a fast object layout. V8 fixes the
 * instance size at the seventh allocation, based on the instances still alive. If a full garbage collection has freed
 * all earlier ones, it reserves no in-object fields, and every later instance with more than 15 fields becomes a hash
 * table. This affects cursors, which are rarely created during a bulk load.
 */
export function primeObjectLayout(create: () => object): void {
  Array.from({ length: 8 }, create)
}
