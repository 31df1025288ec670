/** The words in the code blocks and code spans of a page. */
const codeWordsOf = (page: string): Set<string> =>
  new Set(
    page
      .match(/```.*?```|`[^`]+`/gs)
      ?.join(' ')
      .match(/\w+/g),
  )

/**
 * Keeps the lines of `interfaceOf` that the pages show. An export must be in the code of a page that names its module,
 * and a method in the code of any page. The reference lists all commands, flags, settings, routes, metrics and events.
 */
export function documented(lines: readonly string[], pages: readonly string[]): string[] {
  const parsed = pages.map((page) => ({ words: codeWordsOf(page), modules: new Set(page.match(/[@\w][\w/-]*/g)) }))
  const isExportShown = (module: string, name: string): boolean =>
    parsed.some(({ words, modules }) => modules.has(module) && (name === 'default' || words.has(name)))
  return lines.filter((line) => {
    const [kind, module, path] = line.split(' ') as [string, string, string]
    if (kind === 'export') return isExportShown(module, path)
    if (kind !== 'method') return true
    const [method, owner] = path.split('.').reverse() as [string, string?]
    // The pages call a `Client` only by the name of its variable.
    const isOwnerShown = owner === undefined || owner === 'Client' || isExportShown(module, owner)
    return isOwnerShown && parsed.some(({ words }) => words.has(method))
  })
}
