import { execFileSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readdirSync, symlinkSync } from 'node:fs'
import { dirname, join } from 'node:path'

/**
 * Copies the sources and the compiled files, so that Stryker never writes to the checkout. The links between the
 * workspace's packages are relative, so they stay within the copy. Third-party packages are shared.
 */
export function copyCheckout(root: string, copy: string): void {
  const listed = execFileSync('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard'], { cwd: root })
  const files = String(listed).split('\0').filter(Boolean)
  const packages = files.filter((path) => path.endsWith('/package.json')).map((path) => dirname(path))
  const built = packages.flatMap((each) => ['dist', 'bundle', 'node_modules'].map((name) => join(each, name)))
  const filter = (path: string): boolean => !/\.(map|d\.ts)$/.test(path)
  for (const path of [...files, ...built].filter((each) => existsSync(join(root, each))))
    cpSync(join(root, path), join(copy, path), { recursive: true, verbatimSymlinks: true, filter })
  mkdirSync(join(copy, 'node_modules'))
  // Vite writes its caches to node_modules/.vite*.
  for (const name of readdirSync(join(root, 'node_modules')).filter((each) => !each.startsWith('.vite')))
    symlinkSync(join(root, 'node_modules', name), join(copy, 'node_modules', name))
}
