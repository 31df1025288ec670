// The JavaScript callbacks that the kernel imports, any of which may throw. `KernelHost` in src/kernel/kernel.ts
// documents them.
export declare function readBlocks(run: i32): bool
export declare function refuse(run: i32, at: usize, fault: i32): void
export declare function beginTable(key: usize, keyBytes: i32): f64
export declare function chooseDictionary(values: usize, count: i32, isFull: bool): f64
export declare function noteExpiries(expiries: usize, count: i32): void
export declare function noteLongValue(run: i32, at: usize, size: i32): void
export declare function writeBlock(at: usize, length: i32, separator: usize, separatorBytes: i32, continues: bool): f64
export declare function endTable(counts: usize, lastKey: usize, lastKeyBytes: i32, next: usize, nextBytes: i32): void

// Fault codes for `refuse`: a record is out of order, a field exceeds its limit, or a compressed value is malformed.
export const faultOrder: i32 = 0
export const faultField: i32 = 1
export const faultValue: i32 = 2
