// Compiles the engine's kernel from AssemblyScript. The result is committed, so `npm start` needs no such compiler.
// `npm run build` calls this, and it compiles if a source has changed. With --check it always compiles, writes nothing,
// and fails if the committed file differs.
import './node-version.mjs'
import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { root } from './pnpm.mjs'

const sources = join(root, 'packages/engine/kernel')
const target = join(root, 'packages/engine/src/kernel/kernel-code.ts')
// Memory is in pages of 64 KiB: 12 MiB at first, and so little at most that every address is a positive 32-bit integer.
const flags =
  '-O3 --shrinkLevel 0 --enable simd --runtime stub --noAssert --use abort= --initialMemory 192 --maximumMemory 32767'

const read = (path) => readFileSync(path, 'utf8').replaceAll('\r\n', '\n')

function digestOfSources() {
  const { version } = createRequire(import.meta.url)('assemblyscript/package.json')
  const hash = createHash('sha256')
    .update(version)
    .update(read(new URL(import.meta.url)))
  for (const name of readdirSync(sources).sort()) if (name.endsWith('.ts')) hash.update(read(join(sources, name)))
  return hash.digest('hex').slice(0, 16)
}

/** By default the compiler inlines only tiny functions, and V8 inlines others only after a warm-up. */
class Inlining {
  afterCompile(module) {
    this.binaryen.setOptimizeLevel(3)
    this.binaryen.setShrinkLevel(0)
    this.binaryen.setFlexibleInlineMaxSize(120)
    this.binaryen.setAllowInliningFunctionsWithLoops(true)
    module.optimize()
  }
}

async function compile() {
  const { main } = await import('assemblyscript/asc')
  let code
  const { error } = await main(['index.ts', '--baseDir', sources, '--outFile', 'kernel.wasm', ...flags.split(' ')], {
    stderr: process.stderr,
    transforms: [Inlining],
    writeFile(_name, bytes) {
      code = Buffer.from(bytes).toString('base64')
    },
  })
  if (error) process.exit(1)
  return code
}

const heading = `// Generated from packages/engine/kernel (${digestOfSources()}) by \`npm run build\`. Do not edit.\n`
const committed = existsSync(target) ? read(target) : ''
const checks = process.argv.includes('--check')
if (checks || !committed.startsWith(heading)) {
  const built = `${heading}export const kernelBase64: string =\n  '${await compile()}'\n`
  if (checks) process.exitCode = built === committed ? 0 : 1
  else writeFileSync(target, built)
}
