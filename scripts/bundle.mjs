// Run by `prepack` in the folder of a package that is published. Makes `bundle/` from `dist/`: each entry as one ES module and
// one CommonJS module, and the types. A program starts faster with few files, and a bundler finds all it needs. What the package
// imports from its development dependencies, such as the AWS SDK, becomes a part of the bundle.
import './node-version.mjs'
import './pnpm-only.mjs'
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { basename, dirname, join, relative } from 'node:path'
import { rolldown } from 'rolldown'
import { asciiOnly, jobWorkerAsText, licenceNotices } from './bundle-plugins.mjs'

const manifest = JSON.parse(readFileSync('package.json', 'utf8'))
const modules = Object.keys(manifest.publishConfig.exports)
  .map((name) => manifest.exports[name].default)
  .filter((path) => path !== undefined)
const installed = Object.keys({ ...manifest.dependencies, ...manifest.optionalDependencies })
const external = [/^node:/, ...installed.map((name) => new RegExp(`^${name}(/|$)`))]

async function write(input, format, extension) {
  const plugins = [jobWorkerAsText({ minify: true }), asciiOnly, licenceNotices]
  // A dependency in CommonJS would need `import.meta.url`, which a user's program lacks if it is bundled as CommonJS.
  const resolve = { mainFields: ['module', 'main'], conditionNames: ['node', 'module', 'import', 'default'] }
  const bundle = await rolldown({ input, platform: 'node', external, plugins, resolve })
  const entryFileNames = `[name]${extension}`
  await bundle.write({
    dir: 'bundle',
    format,
    comments: false,
    exports: 'named',
    entryFileNames,
    chunkFileNames: entryFileNames,
  })
}

/** Copies a file of types and those that it refers to. */
function copyTypes(path, to, copied = new Set()) {
  if (copied.has(path)) return
  copied.add(path)
  const target = join(to, relative('dist', path))
  mkdirSync(dirname(target), { recursive: true })
  const types = readFileSync(path, 'utf8').replace(/^\/\/# sourceMappingURL=.*/m, '')
  writeFileSync(target, types)
  for (const [, module] of types.matchAll(/(?:from |import\()'(\.[^']+)\.js'/g))
    copyTypes(join(dirname(path), `${module}.d.ts`), to, copied)
}

rmSync('bundle', { recursive: true, force: true })
const commands = Object.values(manifest.publishConfig.bin ?? {}).map((path) => `./dist/bin/${basename(path)}`)
await write([...modules, ...commands], 'es', '.js')
await write(modules, 'cjs', '.cjs')
for (const to of ['bundle/types', 'bundle/types-cjs'])
  for (const path of modules) copyTypes(path.replace(/\.js$/, '.d.ts'), to)
// TypeScript takes a file of types for what the nearest package.json says.
writeFileSync('bundle/types-cjs/package.json', '{ "type": "commonjs" }\n')
