import { createRequire } from 'node:module'
import { fileURLToPath } from 'node:url'
import { requireSpareFiles } from './open-files.js'

const canRequireModules =
  process.features.require_module && process.versions.bun === undefined && process.versions.deno === undefined

/**
 * Returns a function that loads a module on first use, and tries again at the next call if that fails. Use it for every
 * `import()` of a process that outlives a failure.
 *
 * Node remembers a failed `import()` of a file and of its dependencies for good, so `load` is called only while file
 * descriptors are free. Node does not remember a failed `require`. The bundle of the `caskade` command therefore adds
 * `chunk`, the URL of the module's file, which is then loaded with `require`.
 */
export function lazyImport<Module>(load: () => Promise<Module>, chunk?: URL): () => Promise<Module> {
  let loading: Promise<Module> | undefined
  async function attempt(): Promise<Module> {
    requireSpareFiles('load a module')
    return chunk !== undefined && canRequireModules ? createRequire(chunk)(fileURLToPath(chunk)) : load()
  }
  return () => {
    loading ??= attempt().catch((error: unknown) => {
      loading = undefined
      throw error
    })
    return loading
  }
}
