import { Buffer } from 'node:buffer'
import { openSync, readFileSync } from 'node:fs'
import { getEnvironmentData, setEnvironmentData, Worker, type WorkerOptions } from 'node:worker_threads'
import { measureOpenFiles } from '@caskade/engine/internal'

/*
 * Keeps the installed files that a node needs only later, because an installation may replace or delete them while it
 * runs: docs/internals/design.md#a-node-outlives-its-installation.
 */

interface KeptFiles {
  /** The URL of the bundle's directory. */
  readonly directory: string
  /** The bundle's chunks by their URLs, each as an open descriptor or as its bytes. */
  readonly chunks: Map<string, number | Uint8Array>
  readonly assets: Map<string, Uint8Array>
}

/** The key of the `KeptFiles` in the environment data, which worker threads inherit. */
const dataKey = 'caskade:installed-files'
/** Below this limit of open files, chunks take memory instead of descriptors that clients need. */
const openFilesMin = 4096

const assetReaders = new Map<string, () => Uint8Array>()
const keptFiles = (): KeptFiles | undefined => getEnvironmentData(dataKey) as KeptFiles | undefined

/**
 * Declares an installed file that is no chunk of the bundle, and returns the function that reads it. Call it at the top
 * level of a module that is loaded at startup.
 */
export function installedAsset(name: string, read: () => Uint8Array): () => Uint8Array {
  assetReaders.set(name, read)
  return () => {
    const kept = keptFiles()?.assets.get(name)
    return kept === undefined ? read() : Buffer.from(kept)
  }
}

/** Copies bytes into memory that worker threads share. */
function shared(bytes: Uint8Array): Uint8Array {
  const copy = new Uint8Array(new SharedArrayBuffer(bytes.length))
  copy.set(bytes)
  return copy
}

/** Returns the entries whose files can be read. Any other file fails when it is needed, which may be never. */
function readable<T>(names: Iterable<string>, keep: (name: string) => T): Map<string, T> {
  const kept = new Map<string, T>()
  for (const name of names)
    try {
      kept.set(name, keep(name))
    } catch {}
  return kept
}

/** Returns the URLs of the chunks that the build has listed for the chunk at `url`. Unbundled code has no list. */
function chunksFor(url: string): string[] {
  // Bun and Deno lack Node's module hooks.
  if (process.versions.bun !== undefined || process.versions.deno !== undefined) return []
  const list = readable([`${url}.json`], (name) => JSON.parse(readFileSync(new URL(name), 'utf8')) as string[])
  return [...list.values()].flat().map((name) => new URL(name, url).href)
}

/** Keeps the files that a node may need. `url` is that of the module which starts it. Call it once for a process. */
export function keepInstalledFiles(url: string): void {
  // Windows cannot rename a directory with open files, as an installation does.
  const staysOpen = process.platform !== 'win32' && measureOpenFiles().limit >= openFilesMin
  const kept: KeptFiles = {
    directory: new URL('.', url).href,
    chunks: readable(chunksFor(url), (chunk) =>
      staysOpen ? openSync(new URL(chunk), 'r') : shared(readFileSync(new URL(chunk))),
    ),
    assets: readable(assetReaders.keys(), (name) => shared(assetReaders.get(name)!())),
  }
  setEnvironmentData(dataKey, kept)
  if (kept.chunks.size > 0) loadChunksFrom(kept)
}

/** Makes this thread load the kept chunks instead of their files. Workers run its text, so it uses nothing outside. */
function loadChunksFrom({ directory, chunks }: KeptFiles): void {
  const { fstatSync, readSync } = process.getBuiltinModule('node:fs')
  const { pathToFileURL } = process.getBuiltinModule('node:url')
  const { isAbsolute } = process.getBuiltinModule('node:path')
  function urlOf(specifier: string, parent: string | undefined): string {
    if (isAbsolute(specifier)) return pathToFileURL(specifier).href
    return specifier.startsWith('./') && parent?.startsWith(directory) ? directory + specifier.slice(2) : specifier
  }
  function bytesOf(chunk: number | Uint8Array): Uint8Array {
    if (typeof chunk !== 'number') return chunk.slice()
    const bytes = new Uint8Array(fstatSync(chunk).size)
    // Threads share the descriptor, so its own position is of no use.
    return bytes.subarray(0, readSync(chunk, bytes, 0, bytes.length, 0))
  }
  process.getBuiltinModule('node:module').registerHooks({
    resolve(specifier, context, next) {
      const url = urlOf(specifier, context.parentURL)
      // This also covers the chunks that are loaded already, and so are not kept.
      return url.startsWith(directory) ? { url, format: 'module', shortCircuit: true } : next(specifier, context)
    },
    load(url, context, next) {
      const chunk = chunks.get(url)
      if (chunk === undefined) return next(url, context)
      return { format: 'module', source: new TextDecoder().decode(bytesOf(chunk)), shortCircuit: true }
    },
  })
}

/** Starts a worker thread, from the kept chunks if this process has them. */
export function startWorker(url: URL, options: WorkerOptions): Worker {
  if (keptFiles()?.chunks.has(url.href) !== true) return new Worker(url, options)
  const kept = `process.getBuiltinModule('node:worker_threads').getEnvironmentData('${dataKey}')`
  return new Worker(`(${loadChunksFrom})(${kept}); import(${JSON.stringify(url.href)})`, { ...options, eval: true })
}
