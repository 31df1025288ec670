// Run by `prepack` in the folder of a package that is published. Makes `bundle/` from `dist/`: each entry as one ES module and
// one CommonJS module, and the types. A program starts faster with few files, and a bundler finds all it needs. What the package
// imports from its development dependencies, such as the AWS SDK, becomes a part of the bundle.
import './node-version.mjs'
import './pnpm-only.mjs'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { basename } from 'node:path'
import { rolldown } from 'rolldown'
import { asciiOnly, builtInsOnDemand, jobWorkerAsText, licenceNotices } from './bundle-plugins.mjs'
import { copyTypes, entryModules } from './copy-types.mjs'

const manifest = JSON.parse(readFileSync('package.json', 'utf8'))
const installed = Object.keys({ ...manifest.dependencies, ...manifest.optionalDependencies })
const external = installed.map((name) => new RegExp(`^${name}(/|$)`))

async function write(input, format, extension) {
  const plugins = [jobWorkerAsText({ minify: true }), asciiOnly, licenceNotices]
  if (manifest.name === '@caskade/engine') plugins.push(builtInsOnDemand)
  // A dependency in CommonJS would need `import.meta.url`, which a user's program lacks if it is bundled as CommonJS.
  const resolve = { mainFields: ['module', 'main'], conditionNames: ['node', 'module', 'import', 'default'] }
  // Without `using`, an old Node can parse the bundle, and so reach the check of its version.
  const transform = { target: 'es2025' }
  const bundle = await rolldown({ input, platform: 'node', external, plugins, resolve, transform })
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

rmSync('bundle', { recursive: true, force: true })
const commands = Object.values(manifest.publishConfig.bin ?? {}).map((path) => `./dist/bin/${basename(path)}`)
await write([...entryModules, ...commands], 'es', '.js')
await write(entryModules, 'cjs', '.cjs')
for (const to of ['bundle/types', 'bundle/types-cjs']) copyTypes(to)
// TypeScript takes a file of types for what the nearest package.json says.
writeFileSync('bundle/types-cjs/package.json', '{ "type": "commonjs" }\n')
