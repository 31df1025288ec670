import { describe, expect, test } from 'vitest'
import { CaskadeError } from '../errors/errors.js'
import type { Store, StoreEvent } from '../interface/store.js'
import { reserveName } from '../manifest/file-names.js'
import { type Backend, type BackendOptions, backends, encryptedLsm, lsm } from './backends.js'
import { crashWorkload, storeState, workloadStates } from './crash-workload.js'
import { type Fault, type FaultCall, FaultStorage } from './fault-storage.js'
import { storeDirectory } from './inline-store.js'
import { PowerCutStorage } from './power-cut-storage.js'
import { rounds } from './rounds.js'

const workload = crashWorkload(45, 2)
const { states, stepsTo } = workloadStates(workload)
const options: BackendOptions = { segmentBytes: 12 << 10, cacheBytes: 0, retryMs: 1 }
const bytes = (text: string) => new Uint8Array(Buffer.from(text))

/** The result of a run in which a storage call failed. */
interface Outcome {
  /** Every error that the caller got. */
  errors: CaskadeError[]
  events: StoreEvent[]
  /**
   * Every content that the store may have at the end. There can be several, because an operation that failed may or may
   * not have taken effect.
   */
  possible: Set<string>
}

/** Runs an action and returns its `CaskadeError`, if any. Other errors are rethrown. */
async function coded(action: () => unknown): Promise<CaskadeError | undefined> {
  try {
    await action()
    return undefined
  } catch (error) {
    if (error instanceof CaskadeError) return error
    throw error
  }
}

type Model = Map<string, string>
const asState = (model: Model) => JSON.stringify([...model].sort(([a], [b]) => (a < b ? -1 : 1)))

/** Runs the workload with faults, and computes the contents that it may have led to. */
async function runFaulty({ open }: Backend, storage: FaultStorage): Promise<Outcome> {
  const outcome: Outcome = { errors: [], events: [], possible: new Set() }
  let models: Model[] = [new Map()]
  let store: Store | undefined
  const failed = await coded(async () => {
    store = await open(storage, {
      ...options,
      durability: 'sync',
      onEvent: (event) => outcome.events.push(event),
    })
  })
  if (failed !== undefined) outcome.errors.push(failed)
  if (store !== undefined) {
    for (const { run, apply } of workload) {
      const error = await coded(() => run(store!))
      const after = models.map((model) => {
        const next = new Map(model)
        apply(next)
        return next
      })
      // A failed step may or may not have taken effect, so keep both models.
      if (error !== undefined) outcome.errors.push(error)
      const distinct = new Map(
        (error === undefined ? after : [...models, ...after]).map((model) => [asState(model), model]),
      )
      models = [...distinct.values()]
      const readError = await coded(() => {
        // A read must either throw or be correct. It must never turn an error into “not found”.
        const found = storeState(store!)
        if (!distinct.has(found)) expect([...distinct.keys()]).toContain(found)
        models = [distinct.get(found)!]
      })
      if (readError !== undefined) outcome.errors.push(readError)
      if (models.length > 64) break
    }
    const closeError = await coded(() => store!.close())
    if (closeError !== undefined) outcome.errors.push(closeError)
  }
  outcome.possible = new Set(models.map(asState))
  return outcome
}

async function countCalls(backend: Backend): Promise<FaultCall[]> {
  const storage = new FaultStorage(new PowerCutStorage({ mapped: false }))
  const calls: FaultCall[] = []
  storage.rule = (call) => {
    calls.push(call)
    return undefined
  }
  const { errors, possible } = await runFaulty(backend, storage)
  expect(errors).toEqual([])
  expect([...possible]).toEqual([states.at(-1)])
  return calls
}

const withEncrypted = [...backends, encryptedLsm('koffi')].map((backend) => ({
  title: backend.cipher === undefined ? backend.name : 'lsm, encrypted',
  backend,
}))

describe.each(withEncrypted)('$title', ({ backend }) => {
  /** The kind of file that background work writes when a segment is full. */
  const resultKind = backend.name === 'lsm' ? 'table' : 'hint'

  // These tests do not map files, so that every read and write is a storage call that can fail.
  describe.each([
    { fault: 'EIO', lasting: false },
    { fault: 'EIO', lasting: true },
    { fault: 'ENOSPC', lasting: false },
    { fault: 'ENOSPC', lasting: true },
    { fault: 'short', lasting: false },
  ] as { fault: Fault; lasting: boolean }[])('$fault, lasting: $lasting', ({ fault, lasting }) => {
    test('at any storage call: no wrong read, no lost write, no file left open', async () => {
      const calls = await countCalls(backend)
      const seed = Number(process.env.CASKADE_SEED ?? 1)
      // Test all early calls, and only a sample of the later ones, which are similar. Bitcask reads once per record, so
      // its reads are sampled more sparsely.
      const everyRead = backend.name === 'lsm' ? 1 : 11
      for (let n = 1; n <= calls.length; n++) {
        const { operation, path } = calls[n - 1]!
        const every = rounds(1, 16) * (lasting ? 13 : 7) * (operation === 'read' ? everyRead : 1)
        if (n > rounds(40, 10) && (n + seed) % every !== 0) continue
        if (fault === 'short' && operation !== 'append' && operation !== 'commit') continue
        const label = `${fault}${lasting ? ' from' : ' at'} call ${n}: ${operation} ${path}`
        const disk = new PowerCutStorage({ mapped: false })
        const storage = new FaultStorage(disk)
        storage.rule = ({ index }) => ((lasting ? index >= n : index === n) ? fault : undefined)
        try {
          const { errors, events, possible } = await runFaulty(backend, storage)
          expect(storage.injected.length, 'the fault was injected').toBeGreaterThan(0)
          const surfaced = errors.length > 0 || events.some(({ level }) => level !== 'info')
          // The store can absorb a single ENOSPC by retrying with a smaller allocation.
          const isRecovered = fault === 'ENOSPC' && !lasting && ['allocate', 'createSegment'].includes(operation)
          expect(surfaced || isRecovered, 'the error surfaced').toBe(true)
          expect(disk.openFiles, 'files left open').toBe(0)
          // After a reopen without faults, all acknowledged writes must be present.
          storage.rule = () => undefined
          disk.makeDirectory('/store')
          const reopened = await backend.open(disk.processCrashClone(), options)
          expect([...possible]).toContain(storeState(reopened))
          await reopened.close()
          const afterPowerCut = await backend.open(disk.crashClone(0, n), options)
          expect(stepsTo.has(storeState(afterPowerCut)) || possible.has(storeState(afterPowerCut))).toBe(true)
          await afterPowerCut.close()
        } catch (error) {
          throw new Error(`${label}: ${(error as Error).message}`, { cause: error })
        }
      }
    })
  })

  async function faulty(more: BackendOptions = {}, mapped = false) {
    const disk = new PowerCutStorage({ mapped })
    const storage = new FaultStorage(disk)
    const events: StoreEvent[] = []
    const store = await backend.open(storage, { ...options, onEvent: (event) => events.push(event), ...more })
    return { disk, storage, events, store }
  }

  describe('a failed sync of the log', () => {
    test('rejects every waiting write as uncertain, and makes the store read-only', async () => {
      const { storage, store, disk, events } = await faulty({ durability: 'sync' })
      await store.put(bytes('before'), bytes('1'))
      let fail = true
      storage.rule = ({ operation, kind }) => {
        if (operation !== 'sync' || kind !== 'segment' || !fail) return undefined
        fail = false
        return 'EIO'
      }
      const waiting = Array.from({ length: 5 }, (_, i) => store.put(bytes(`waiting ${i}`), bytes('2')))
      for (const result of await Promise.allSettled(waiting))
        expect(result).toMatchObject({ status: 'rejected', reason: { code: 'CASKADE_UNCERTAIN' } })
      expect(storage.injected).toHaveLength(1)
      // Only one sync was made to fail, so another would succeed. The store must stay read-only nevertheless.
      expect(() => store.putSync(bytes('after'), bytes('3'))).toThrow(
        expect.objectContaining({ code: 'CASKADE_READ_ONLY' }),
      )
      await expect(store.put(bytes('after'), bytes('3'))).rejects.toMatchObject({ code: 'CASKADE_READ_ONLY' })
      await expect(store.delete(bytes('before'))).rejects.toMatchObject({ code: 'CASKADE_READ_ONLY' })
      await expect(store.durable()).rejects.toMatchObject({ code: 'CASKADE_UNCERTAIN' })
      expect(store.stats().readOnlyReason).toContain('EIO')
      expect(events.map(({ name }) => name)).toContain('read-only')
      expect(store.getSync(bytes('before'))).toEqual(Buffer.from('1'))
      await store.close()
      expect(disk.openFiles).toBe(0)
    })

    test('rejects sync() with the durability os', async () => {
      const { storage, store } = await faulty({ durability: 'os' })
      await store.put(bytes('a'), bytes('1'))
      await store.sync()
      storage.rule = ({ operation, kind }) => (operation === 'sync' && kind === 'segment' ? 'EIO' : undefined)
      await store.put(bytes('b'), bytes('2'))
      await expect(store.sync()).rejects.toMatchObject({ code: 'CASKADE_UNCERTAIN' })
      storage.rule = () => undefined
      await expect(store.sync()).rejects.toMatchObject({ code: 'CASKADE_UNCERTAIN' })
      await expect(store.put(bytes('c'), bytes('3'))).rejects.toMatchObject({ code: 'CASKADE_READ_ONLY' })
      await store.close()
    })

    test('also rejects writes that wait for the next sync', async () => {
      const { storage, store } = await faulty({ durability: 'sync' }, true)
      storage.rule = ({ operation, kind }) => (operation === 'sync' && kind === 'segment' ? 'EIO' : undefined)
      const first = store.put(bytes('a'), bytes('1'))
      const second = store.put(bytes('b'), bytes('2'))
      storage.rule = ({ operation, kind, index }) =>
        operation === 'sync' && kind === 'segment' && index < 100 && storage.injected.length === 0 ? 'EIO' : undefined
      const results = await Promise.allSettled([first, second])
      expect(results.map(({ status }) => status)).toEqual(['rejected', 'rejected'])
      expect(storage.injected).toHaveLength(1)
      await store.close()
    })
  })

  describe('a full disk', () => {
    test('refuses writes with a code and allows reads, and later writes work again, 10 times', async () => {
      const { storage, store, disk } = await faulty()
      const model = new Map<string, string>()
      for (let round = 0; round < 10; round++) {
        const full = new Set<FaultCall['operation']>(
          round % 2 ? ['createSegment', 'allocate'] : ['createSegment', 'allocate', 'create', 'append'],
        )
        storage.rule = ({ operation }) => (full.has(operation) ? 'ENOSPC' : undefined)
        let refused = 0
        for (let i = 0; i < 60; i++) {
          const value = `round ${round}, ${i} `.repeat(40)
          const error = await coded(() => store.put(bytes(`key ${i}`), bytes(value)))
          if (error === undefined) model.set(`key ${i}`, value)
          else {
            expect(error.code).toBe('CASKADE_DISK_FULL')
            refused++
          }
        }
        expect(refused).toBeGreaterThan(0)
        for (const [key, value] of model) expect(Buffer.from(store.getSync(bytes(key))!).toString()).toBe(value)
        expect([...store.scan()]).toHaveLength(model.size)
        await expect(store.flush()).rejects.toMatchObject({ code: 'CASKADE_DISK_FULL' })
        storage.rule = () => undefined
        await store.put(bytes('key 0'), bytes('resumed'))
        model.set('key 0', 'resumed')
        await store.flush()
        expect(store.stats().details[backend.name === 'lsm' ? 'lsm.memtables' : 'bitcask.logFiles']).toBe(1)
      }
      expect(store.stats().readOnlyReason).toBeUndefined()
      await store.close()
      expect(disk.openFiles).toBe(0)
      const reopened = await backend.open(disk, options)
      expect([...reopened.scan()]).toHaveLength(model.size)
      await reopened.close()
    })

    test('leaves nothing half written behind, and nothing that is taken for damage', async () => {
      for (const full of [resultKind, 'manifest', 'current', 'data']) {
        const { storage, store, disk } = await faulty()
        const write = async () => {
          for (let i = 0; i < 60; i++) await coded(() => store.put(bytes(`key ${i}`), bytes('value '.repeat(50))))
          await coded(() => store.flush())
          await coded(() => store.compactRange())
        }
        await write()
        storage.rule = ({ operation, kind }) =>
          kind === full && (operation === 'append' || operation === 'commit') ? 'short' : undefined
        await write()
        const names = disk.list('/store')
        const manifest = Buffer.from(disk.contentOf('/store/CURRENT')).toString().split(' ')[0]
        const halfWritten = storage.injected.map(({ path }) => path.replace('/store/', ''))
        expect(
          names.filter((name) => halfWritten.includes(name) && name !== manifest),
          full,
        ).toEqual([])
        await store.close()
        storage.rule = () => undefined
        const reopened = await backend.open(disk, options)
        expect(await reopened.verify(), full).toMatchObject({ errors: [], unusable: [] })
        expect([...reopened.scan()]).toHaveLength(60)
        await reopened.close()
      }
    })

    test('failed attempts of background work leave no files behind', async () => {
      const { storage, store, disk } = await faulty()
      for (let i = 0; i < 20; i++) store.putSync(bytes(`key ${i}`), bytes('value '.repeat(50)))
      // Allow the manifest edit that adds the next log segment, but fail the edit that adds the table or hint file
      // built from the full segment.
      let edits = 0
      storage.rule = ({ operation, kind }) =>
        operation === 'append' && kind === 'manifest' && edits++ > 0 ? 'ENOSPC' : undefined
      const files: string[][] = []
      for (let i = 0; i < 5; i++) {
        await expect(store.flush()).rejects.toMatchObject({ code: 'CASKADE_DISK_FULL' })
        files.push(disk.list('/store'))
      }
      expect(files[4]).toEqual(files[0])
      storage.rule = () => undefined
      await store.flush()
      await store.close()
    })

    test('a batch that loses records on its way to a larger segment is not written at all', async () => {
      const { storage, store, disk } = await faulty()
      const [first] = disk.list('/store').filter((name) => name.endsWith('.log'))
      store.atomic(() => store.putSync(bytes('before'), bytes('1')))
      // Fail the write that seals the first log segment when the batch outgrows it. That is the first `commit` call on
      // this segment, because a batch commits nothing else there while it is unfinished.
      storage.rule = ({ operation, path }) =>
        operation === 'commit' && path.endsWith(first!) && storage.injected.length === 0 ? 'ENOSPC' : undefined
      const batch = () =>
        store.atomic(() => {
          store.putSync(bytes('first'), bytes('of the batch'))
          // Use deletions, because the store retries a deletion that hits a full disk.
          for (let i = 0; i < 300; i++) store.deleteSync(bytes(`a key that takes some space ${i}`))
        })
      expect(batch).toThrow(expect.objectContaining({ code: 'CASKADE_DISK_FULL' }))
      expect(storage.injected).toHaveLength(1)
      expect(store.getSync(bytes('first'))).toBeUndefined()
      batch()
      expect(store.getSync(bytes('first'))).toBeDefined()
      await store.close()
    })

    test('does not keep the store from closing', async () => {
      const { storage, store, disk } = await faulty()
      storage.rule = ({ operation, kind }) => (operation === 'create' && kind === resultKind ? 'ENOSPC' : undefined)
      for (let i = 0; i < 100; i++) store.putSync(bytes(`key ${i}`), bytes('value '.repeat(50)))
      await store.close()
      expect(disk.openFiles).toBe(0)
      const reopened = await backend.open(disk, options)
      expect([...reopened.scan()]).toHaveLength(100)
      await reopened.close()
    })
  })

  describe('a failed read', () => {
    test('throws each time, and later reads work again', async () => {
      const { storage, store } = await faulty()
      for (let i = 0; i < 300; i++) store.putSync(bytes(`key ${i}`), bytes(`value ${i} `.repeat(10)))
      await store.compactRange()
      storage.rule = ({ operation }) => (operation === 'read' ? 'EIO' : undefined)
      for (let i = 0; i < 300; i += 11) {
        expect(() => store.getSync(bytes(`key ${i}`))).toThrow(expect.objectContaining({ code: 'CASKADE_IO' }))
        await expect(store.get(bytes(`key ${i}`))).rejects.toMatchObject({ code: 'CASKADE_IO' })
      }
      expect(() => [...store.scan()]).toThrow(expect.objectContaining({ code: 'CASKADE_IO' }))
      storage.rule = () => undefined
      for (let i = 0; i < 300; i += 11) expect(store.getSync(bytes(`key ${i}`))).toBeDefined()
      expect([...store.scan()]).toHaveLength(300)
      await store.close()
    })

    test('with a flipped bit throws an error that names file and offset', async () => {
      const { storage, store } = await faulty()
      // The injected fault flips a bit in the middle of each disk read. Use records that are larger than a lookup's
      // first read, so that the flipped bit lies inside the requested record.
      for (let i = 0; i < 300; i++) store.putSync(bytes(`key ${i}`), bytes(`value ${i} `.repeat(600)))
      await store.compactRange()
      storage.rule = ({ operation }) => (operation === 'read' ? 'flip' : undefined)
      for (let i = 0; i < 300; i += 11) {
        expect(() => store.getSync(bytes(`key ${i}`))).toThrow(
          expect.objectContaining({
            code: 'CASKADE_CORRUPTION',
            file: expect.stringMatching(/\.(sst|data)$/),
            offset: expect.any(Number),
          }),
        )
      }
      expect(storage.injected.length).toBeGreaterThan(20)
      storage.rule = () => undefined
      for (let i = 0; i < 300; i += 11) expect(store.getSync(bytes(`key ${i}`))).toBeDefined()
      await store.close()
    })
  })
})

describe.each(backends)('without free descriptors, $name', (backend) => {
  const operations: { name: string; run: (store: Store) => Promise<unknown>; keysAfter: number }[] = [
    { name: 'clear', run: (store) => store.clear(), keysAfter: 0 },
    {
      name: 'ingest',
      run: (store) => store.ingest([{ key: bytes('c'), value: bytes('ingested') }]),
      keysAfter: 3,
    },
  ]
  test.each(operations)('$name does all, or fails and does nothing', async ({ run, keysAfter }) => {
    for (let free = 0; free < 8; free++) {
      const disk = new PowerCutStorage({ mapped: true })
      const store = await backend.open(disk, { ...options, changesBytes: 1 << 20 })
      await store.put(bytes('a'), bytes('has left the log'))
      await store.flush()
      await store.put(bytes('b'), bytes('in the log'))
      disk.openFilesMax = disk.openFiles + free
      const error = await coded(() => run(store))
      expect([...store.scan()]).toHaveLength(error === undefined ? keysAfter : 2)
      disk.openFilesMax = Infinity
      await store.close()
    }
  })
})

test('on a full disk a deletion waits for a flush that gives space back', async () => {
  const disk = new PowerCutStorage({ mapped: true })
  // Pass a scheduler that never calls back, so that background jobs run only when the store blocks to wait for them.
  const store = await lsm.open(disk, { segmentBytes: 12 << 10 }, () => {})
  for (let i = 0; i < 11; i++) store.putSync(bytes('key'), Buffer.alloc(1000))
  const flushed = store.flush()
  disk.remove(`${storeDirectory}/${reserveName}`)
  // Leave enough free space for the pending flush, but not for the new log segment that the 13,000-byte key below
  // needs.
  disk.totalBytes = disk.usedBytes + 8000
  expect(store.deleteSync(new Uint8Array(13_000))).toBe(12)
  await flushed
})
