// Types of the packages that are compared. A package may be missing on some platforms, and its own types with it.

declare module 'lmdb' {
  export interface Database<V, K> {
    put(key: K, value: V): Promise<boolean>
    transactionSync<T>(work: () => T): T
    putSync(key: K, value: V): void
    get(key: K): V | undefined
    getMany(keys: K[]): Promise<(V | undefined)[]>
    getBinaryFast(key: K): Uint8Array | undefined
    getRange(options?: object): Iterable<{ key: K; value: V }>
    readonly flushed: Promise<boolean>
    close(): Promise<void>
  }
  export function open<V = Uint8Array, K = Uint8Array>(options: object): Database<V, K>
}

declare module 'classic-level' {
  export class ClassicLevel<K = Uint8Array, V = Uint8Array> {
    constructor(directory: string, options: object)
    open(options?: object): Promise<void>
    batch(operations: { type: 'put'; key: K; value: V }[], options?: object): Promise<void>
    put(key: K, value: V, options?: object): Promise<void>
    get(key: K): Promise<V | undefined>
    getSync(key: K): V | undefined
    getMany(keys: readonly K[]): Promise<(V | undefined)[]>
    iterator(options: object): {
      nextv(size: number): Promise<[K, V][]>
      all(): Promise<[K, V][]>
      close(): Promise<void>
    }
    compactRange(start: K, end: K): Promise<void>
    close(): Promise<void>
  }
}

declare module '@nxtedition/rocksdb' {
  export class RocksLevel {
    constructor(directory: string, options: object)
    open(): Promise<void>
    put(key: Uint8Array, value: Uint8Array): Promise<void>
    batch(operations: { type: 'put'; key: Uint8Array; value: Uint8Array }[], options?: object): Promise<void>
    getMany(keys: readonly Uint8Array[], options?: object): Promise<(Uint8Array | undefined)[]>
    iterator(options: object): {
      nextv(size: number): Promise<[Uint8Array, Uint8Array][]>
      close(): Promise<void>
    }
    close(): Promise<void>
  }
}

declare module 'rocksdb-native' {
  interface WriteBatch {
    tryPut(key: Uint8Array, value: Uint8Array): void
    flush(): Promise<void>
  }
  interface ReadBatch {
    get(key: Uint8Array): Promise<Uint8Array | null>
    tryFlush(): void
  }
  export default class RocksDB {
    constructor(directory: string, options: object)
    ready(): Promise<void>
    put(key: Uint8Array, value: Uint8Array): Promise<void>
    get(key: Uint8Array): Promise<Uint8Array | null>
    write(options: object): WriteBatch
    read(options: object): ReadBatch
    iterator(range: object, options: object): AsyncIterable<{ key: Uint8Array; value: Uint8Array }>
    compactRange(): Promise<void>
    close(): Promise<void>
  }
}

declare module 'better-sqlite3' {
  interface Statement {
    run(...parameters: unknown[]): unknown
    get(...parameters: unknown[]): unknown
    all(...parameters: unknown[]): unknown[]
    iterate(...parameters: unknown[]): Iterable<unknown>
    raw(toggle: boolean): Statement
    pluck(toggle: boolean): Statement
  }
  export default class Sqlite {
    constructor(path: string)
    pragma(text: string): unknown
    exec(text: string): unknown
    prepare(text: string): Statement
    transaction<A extends unknown[]>(work: (...args: A) => void): (...args: A) => void
    close(): void
  }
}
