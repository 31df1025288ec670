// Bundles the `caskade` command, its workers and its dependencies into dist/bundle. See
// docs/internals/design.md#the-command-is-a-bundle.
import { readFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { defineConfig } from 'rolldown'
import { asciiOnly, jobWorkerAsText, licenceNotices } from '../../scripts/bundle-plugins.mjs'

const dist = join(import.meta.dirname, 'dist')
const dir = join(dist, 'bundle')
const ownModules = { include: /[\\/]dist[\\/].*\.js$/, exclude: /[\\/]node_modules[\\/]\.pnpm[\\/]/ }
const reference = /new URL\('(\.\.?\/[^']+)', import\.meta\.url\)/g

/**
 * Keeps each `new URL('…', import.meta.url)` valid after bundling. A module referenced as `./name.js`, such as a
 * worker, becomes an entry of the bundle. Other files of this package stay in place, and their relative paths are
 * adjusted.
 *
 * @type {import('rolldown').Plugin}
 */
const fileUrls = {
  name: 'file-urls',
  transform: {
    filter: { id: ownModules, code: 'import.meta.url' },
    handler(code, id) {
      const moved = (_, path) => {
        if (!id.startsWith(dist)) this.error(`${id} refers to ${path}, which an installed bundle would not find`)
        const target = join(dirname(id), path)
        if (/^\.\/.*\.js$/.test(path))
          return `new URL(import.meta.ROLLUP_FILE_URL_${this.emitFile({ type: 'chunk', id: target, preserveSignature: 'strict' })})`
        const fromBundle = relative(dir, target).replaceAll('\\', '/') + (path.endsWith('/') ? '/' : '')
        return `new URL('${fromBundle}', import.meta.url)`
      }
      return { code: code.replace(reference, moved), map: null }
    },
  },
  // Fails the build if a worker's chunk exports code, because importing that chunk would run the worker on the main
  // thread. `preserveSignature: 'strict'` keeps shared modules out of it.
  generateBundle(_, files) {
    for (const { fileName, moduleIds = [], exports = [] } of Object.values(files))
      if (exports.length > 0 && moduleIds.some((id) => id.startsWith(dist) && id.endsWith('-worker.js')))
        this.error(`${fileName} contains a worker, and exports code to other chunks`)
  },
}

/**
 * Passes each `lazyImport` the URL of its chunk, so that it can load the chunk again after a failure.
 *
 * @type {import('rolldown').Plugin}
 */
const lazyChunks = {
  name: 'lazy-chunks',
  generateBundle(_, files) {
    const call = /(\blazyImport\(\(\) => import\(("[^"]+")\))\)/g
    for (const file of Object.values(files))
      if (file.type === 'chunk') file.code = file.code.replace(call, '$1, new URL($2, import.meta.url))')
  },
}

/**
 * Lists the chunks that a node may load after its start, for `keepInstalledFiles`. The list is named after the chunk of
 * the command `server`, whose hash covers them.
 *
 * @type {import('rolldown').Plugin}
 */
const laterChunks = {
  name: 'later-chunks',
  generateBundle(_, files) {
    const chunks = Object.values(files).filter(({ type }) => type === 'chunk')
    const closure = (roots, next) => {
      const found = new Set(roots)
      // The entry is always loaded, and refers to all other commands.
      for (const chunk of found) if (chunk.fileName !== 'main.js') for (const each of next(chunk)) found.add(each)
      return found
    }
    const imported = ({ imports }) => chunks.filter(({ fileName }) => imports.includes(fileName))
    // This also finds dynamic imports and the URLs of workers.
    const named = ({ code }) => {
      const names = new Set(code.match(/[\w.-]+\.js(?=["'])/g))
      return chunks.filter(({ fileName }) => names.has(fileName))
    }
    const server = chunks.find(({ moduleIds }) => moduleIds.includes(join(dist, 'cli/server/server.js')))
    const reachable = closure([server], named)
    const workers = [...reachable].filter(({ facadeModuleId }) => facadeModuleId?.endsWith('-worker.js'))
    const later = reachable.difference(closure([server], imported)).union(closure(workers, named))
    const source = JSON.stringify([...later].map(({ fileName }) => fileName))
    this.emitFile({ type: 'asset', fileName: `${server.fileName}.json`, source })
  },
}

/**
 * Loads the compiler's source maps, so that the bundle's source maps point to the TypeScript files.
 *
 * @type {import('rolldown').Plugin}
 */
const compilerMaps = {
  name: 'compiler-maps',
  load: {
    filter: { id: ownModules },
    handler: (id) => ({ code: readFileSync(id, 'utf8'), map: readFileSync(`${id}.map`, 'utf8') }),
  },
}

export default defineConfig({
  input: join(dist, 'cli/main.js'),
  platform: 'node',
  // The load generator is not bundled, because it reads files from its own dependencies at run time.
  external: ['@caskade/loadgen'],
  plugins: [
    compilerMaps,
    jobWorkerAsText({ minify: false }),
    fileUrls,
    lazyChunks,
    laterChunks,
    asciiOnly,
    licenceNotices,
  ],
  output: {
    dir,
    cleanDir: true,
    comments: false,
    // The hash keeps a running node from loading a chunk of another release that was installed over its files.
    chunkFileNames: '[name]-[hash].js',
    sourcemap: true,
    sourcemapExcludeSources: true,
  },
})
