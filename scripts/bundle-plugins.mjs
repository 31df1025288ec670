// Plugins for rolldown that the bundles of the libraries and of the command `caskade` share.
import { readdirSync, readFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { rolldown } from 'rolldown'

/**
 * Puts the text of the engine's worker in place of the URL of its file. The bundle of a user's program would not have that
 * file, and an upgrade may replace it under a running node, which must still flush. Run as text, the worker has no URL of its
 * own: it gets one from the thread that starts it.
 *
 * @param {{ minify: boolean }} options
 * @returns {import('rolldown').Plugin}
 */
export function jobWorkerAsText({ minify }) {
  const reference = /new URL\('(\.\/job-worker\.js)', import\.meta\.url\)/
  const handler = async (code, id) => {
    const input = join(dirname(id), reference.exec(code)[1])
    const worker = await rolldown({
      input,
      platform: 'node',
      transform: { define: { 'import.meta.url': 'workerUrl' } },
    })
    const banner = 'const workerUrl = require("node:worker_threads").workerData.url;'
    const { output } = await worker.generate({ format: 'cjs', minify, comments: false, banner })
    const text = `${output[0].code}\n//# sourceURL=caskade-${basename(input)}`
    // All lines keep their numbers, so the source map stays valid.
    return { code: code.replace(reference, () => JSON.stringify(text)), map: null }
  }
  return { name: 'job-worker-as-text', transform: { filter: { code: reference }, handler } }
}

/** Built-in modules that are loaded by the first call of one of their functions. */
const lateBuiltIns = ['node:child_process', 'node:crypto', 'node:fs/promises', 'node:v8', 'node:zlib']
/** Built-in modules whose `import` would evaluate getters, which load further modules. */
const builtInsWithGetters = ['node:fs', 'node:perf_hooks']

/**
 * Keeps the engine from loading built-in modules that a short program does not need. They are part of the runtime, so
 * neither an installation nor a lack of file descriptors can make a late load fail. Importing a class or a constant from
 * one of `lateBuiltIns` fails the build.
 *
 * @type {import('rolldown').Plugin}
 */
export const builtInsOnDemand = {
  name: 'built-ins-on-demand',
  resolveId: (id) => (lateBuiltIns.includes(id) || builtInsWithGetters.includes(id) ? `\0${id}` : null),
  load(id) {
    if (!id.startsWith('\0node:')) return null
    const name = id.slice(1)
    const builtIn = process.getBuiltinModule(name)
    const load = `let loaded; const load = () => (loaded ??= process.getBuiltinModule('${name}'))`
    const lines = lateBuiltIns.includes(name)
      ? Object.entries(Object.getOwnPropertyDescriptors(builtIn))
          .filter(([key, { value }]) => /^[a-z]/.test(key) && typeof value === 'function')
          .map(([key]) => `export const ${key} = (...args) => load().${key}(...args)`)
      : [
          'const get = (key) => load()[key]',
          'export default /* @__PURE__ */ load()',
          ...Object.keys(builtIn).map((key) => `export const ${key} = /* @__PURE__ */ get('${key}')`),
        ]
    return [load, ...lines].join('\n')
  },
}

const escaped = (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`

/**
 * V8 keeps a text of ASCII in half the memory, and parses it faster.
 *
 * @type {import('rolldown').Plugin}
 */
export const asciiOnly = {
  name: 'ascii-only',
  generateBundle(_, files) {
    for (const file of Object.values(files))
      if (file.type === 'chunk') file.code = file.code.replace(/[^\0-\x7f]/g, escaped)
  },
}

/** @param {string} directory The root of a package. */
function noticeOf(directory) {
  const read = (file) => readFileSync(join(directory, file), 'utf8').trim()
  const { name, version, license, author } = JSON.parse(read('package.json'))
  if (license === undefined) throw new Error(`${name} names no licence, so it cannot be bundled`)
  const files = readdirSync(directory).filter((file) => /^(licen[cs]e|notice|copying|copyright)/i.test(file))
  return {
    title: `- ${name} ${version} (${license})${author ? `, by ${author.name ?? author}` : ''}`,
    text: files.map(read).join('\n\n') || `No licence file is included. See https://spdx.org/licenses/${license}.html`,
  }
}

/**
 * Writes `licenses.md` with the licences and notices of all third-party packages in the bundle, each text once.
 *
 * @type {import('rolldown').Plugin}
 */
export const licenceNotices = {
  name: 'licence-notices',
  generateBundle(_, files) {
    const modules = Object.values(files).flatMap((file) => file.moduleIds ?? [])
    const packages = modules.flatMap((id) => id.match(/^.*node_modules[\\/](?:@[^\\/]+[\\/])?[^\\/]+/) ?? [])
    if (packages.length === 0) return
    const titlesByText = new Map()
    for (const { title, text } of [...new Set(packages)].sort().map(noticeOf))
      titlesByText.set(text, `${titlesByText.get(text) ?? ''}${title}\n`)
    const sections = [...titlesByText].map(([text, titles]) => `${titles}\n~~~~\n${text}\n~~~~\n`)
    const source = ['# Licences of the bundled packages\n', ...sections].join('\n')
    this.emitFile({ type: 'asset', fileName: 'licenses.md', source })
  },
}
