import { execFileSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, realpathSync, symlinkSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { temporaryDirectory } from '@caskade/bench'

const root = fileURLToPath(new URL('../../..', import.meta.url))

/** Puts `caskade` and our packages that it needs into `directory/node_modules` as npm would, from packed packages. */
export function installPacked(directory: string): void {
  for (const [name, source] of [
    ['@caskade/engine', 'packages/engine'],
    ['@caskade/client', 'packages/client'],
    ['caskade', 'packages/caskade'],
  ] as const) {
    const packed = join(directory, 'packed', name)
    const installed = join(directory, 'node_modules', name)
    for (const made of [packed, installed]) mkdirSync(made, { recursive: true })
    const pack = ['--dir', join(root, source), 'pack', '--pack-destination', packed]
    execFileSync(process.execPath, [join(root, 'scripts/pnpm.mjs'), ...pack], {
      stdio: ['ignore', 'ignore', 'inherit'],
    })
    execFileSync('tar', ['-xzf', join(packed, readdirSync(packed)[0]!), '--strip-components=1', '-C', installed])
  }
  const koffi = join(root, 'packages/engine/node_modules/koffi')
  if (existsSync(koffi)) symlinkSync(realpathSync(koffi), join(directory, 'node_modules/koffi'))
}

/** The directories of a package and of all that is installed with it here. `from`: a file of the program that needs it. */
function installedWith(name: string, from: string, found = new Set<string>()): Set<string> {
  const directories = createRequire(from).resolve.paths(name) ?? []
  const path = directories.map((parent) => join(parent, name, 'package.json')).find(existsSync)
  // An optional dependency for another platform is not installed.
  if (path === undefined) return found
  const manifest = realpathSync(path)
  if (found.has(dirname(manifest))) return found
  found.add(dirname(manifest))
  const { dependencies, optionalDependencies } = JSON.parse(readFileSync(manifest, 'utf8'))
  for (const dependency of Object.keys({ ...dependencies, ...optionalDependencies }))
    installedWith(dependency, manifest, found)
  return found
}

export interface PackageSize {
  /** Of the packages and all their dependencies. */
  packedBytes: number
  dependencies: number
}

export function packageSize(names: readonly string[], from: string): PackageSize {
  const found = new Set<string>()
  for (const name of names) installedWith(name, from, found)
  // pnpm makes equal files hard links, and `npm pack` can exit without a result if a package has such files.
  using directory = temporaryDirectory()
  const copies = Array.from(found, (path, i) => {
    const copy = join(directory.path, String(i))
    cpSync(path, copy, { recursive: true })
    return copy
  })
  const pack = ['pack', '--dry-run', '--json', '--ignore-scripts', ...copies]
  const packed = JSON.parse(execFileSync('npm', pack, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] }))
  const packedBytes = (packed as { size: number }[]).reduce((sum, { size }) => sum + size, 0)
  return { packedBytes, dependencies: found.size - names.length }
}
