import { isTest, readSourceTree } from './source-tree.js'

/** The pages and sections of the manual that the programs name, with `manualPage` or as `caskade manual PAGE`. */
export function pagesNamedInMessages(root: string): string[] {
  const named = readSourceTree(root)
    .filter(({ path }) => /^(packages|apps)\/.*\.tsx?$/.test(path) && !isTest(path))
    .flatMap(({ text }) => [...text.matchAll(/(?:manualPage\(\s*'|"caskade manual )(\w[^'"\s]*)/g)])
  return [...new Set(named.map(([, page]) => page!))].sort()
}
