// Preserves line endings in the admin page's value editor, which imports this file. A browser's text area converts CR
// LF and CR to LF.

export const shownText = (text: string): string => text.replace(/\r\n?/g, '\n')

/**
 * Applies an edit to the original `text`, where `shown` is the edited content of the text area. Line endings outside
 * the edited range are preserved, and new ones use the style of the text's first line ending.
 */
export function editedText(text: string, shown: string): string {
  if (!text.includes('\r')) return shown
  let [start, shownStart] = [0, 0]
  while (start < text.length && (text[start] === '\r' ? '\n' : text[start]) === shown[shownStart]) {
    start += text.startsWith('\r\n', start) ? 2 : 1
    shownStart++
  }
  let [end, shownEnd] = [text.length, shown.length]
  while (
    end > start &&
    shownEnd > shownStart &&
    (text[end - 1] === '\r' ? '\n' : text[end - 1]) === shown[shownEnd - 1]
  ) {
    end -= text.endsWith('\r\n', end) ? 2 : 1
    shownEnd--
  }
  const typed = shown.slice(shownStart, shownEnd).replaceAll('\n', /\r\n?|\n/.exec(text)![0])
  // If a CR ends up directly before an LF, the two line endings would merge into one, so insert another LF.
  const join = (left: string, right: string) =>
    left + (left.endsWith('\r') && right.startsWith('\n') ? '\n' : '') + right
  return join(join(text.slice(0, start), typed), text.slice(end))
}
