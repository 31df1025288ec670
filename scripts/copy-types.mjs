// Run by `prepack`, or by bundle.mjs, in the folder of a package that is published. Copies from `dist/` only the types that its
// published entries lead to, since `exports` keeps users from importing the others.
import './node-version.mjs'
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'

const manifest = JSON.parse(readFileSync('package.json', 'utf8'))

/** @type {string[]} The compiled module of each published entry. */
export const entryModules = Object.keys(manifest.publishConfig.exports)
  .map((name) => manifest.exports[name].default)
  .filter((path) => path !== undefined)

/** @param {string} to The directory for the copies, which is emptied first. */
export function copyTypes(to) {
  rmSync(to, { recursive: true, force: true })
  const paths = new Set(entryModules.map((path) => join(path.replace(/\.js$/, '.d.ts'))))
  for (const path of paths) {
    const target = join(to, relative('dist', path))
    mkdirSync(dirname(target), { recursive: true })
    const types = readFileSync(path, 'utf8').replace(/^\/\/# sourceMappingURL=.*/m, '')
    writeFileSync(target, types)
    for (const [, module] of types.matchAll(/(?:from |import[ (])['"](\.[^'"]+)\.js['"]/g))
      paths.add(join(dirname(path), `${module}.d.ts`))
  }
}

if (import.meta.main) copyTypes('bundle/types')
