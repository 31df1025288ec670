import { execFileSync } from 'node:child_process'
import { copyFileSync, existsSync, mkdirSync, readdirSync, readlinkSync, symlinkSync } from 'node:fs'
import { dirname, join } from 'node:path'

/**
 * Copies the sources and the compiled files, so that Stryker never writes to the checkout. The links between the
 * workspace's packages are relative, so they stay within the copy. Third-party packages are shared.
 */
export function copyCheckout(root: string, copy: string): void {
  const listed = execFileSync('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard'], { cwd: root })
  const exists = (path: string): boolean => path !== '' && existsSync(join(root, path))
  const files = String(listed).split('\0').filter(exists)
  for (const folder of new Set(files.map((path) => dirname(path)))) mkdirSync(join(copy, folder), { recursive: true })
  for (const path of files) copyFileSync(join(root, path), join(copy, path))
  const packages = files.filter((path) => path.endsWith('/package.json')).map((path) => dirname(path))
  const built = packages.flatMap((each) => ['dist', 'bundle', 'node_modules'].map((name) => join(each, name)))
  for (const path of built.filter(exists)) copyBuilt(join(root, path), join(copy, path))
  mkdirSync(join(copy, 'node_modules'))
  // Vite writes its caches to node_modules/.vite*.
  for (const name of readdirSync(join(root, 'node_modules')).filter((each) => !each.startsWith('.vite')))
    symlinkSync(join(root, 'node_modules', name), join(copy, 'node_modules', name))
}

/** Omits source maps and declarations, which tests do not need. `cpSync` with a filter takes several times as long. */
function copyBuilt(from: string, to: string): void {
  mkdirSync(to, { recursive: true })
  for (const entry of readdirSync(from, { withFileTypes: true })) {
    const [source, target] = [join(from, entry.name), join(to, entry.name)]
    if (entry.isSymbolicLink()) symlinkSync(readlinkSync(source), target)
    else if (entry.isDirectory()) copyBuilt(source, target)
    else if (!/\.(map|d\.ts)$/.test(entry.name)) copyFileSync(source, target)
  }
}
