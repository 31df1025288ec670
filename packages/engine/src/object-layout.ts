/**
 * V8 fixes the size of the objects of a class when it makes the seventh, by the fields of those that are still alive. If a full
 * collection has taken all earlier ones, it leaves room for no field. Then each later object with more than 15 fields is a hash
 * table. That happens to cursors, which are rare during a load. So this makes the first objects of a class together.
 */
export function settleLayout(create: () => object): void {
  Array.from({ length: 8 }, create)
}
