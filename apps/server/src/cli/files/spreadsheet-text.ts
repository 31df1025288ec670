// A spreadsheet runs a cell such as =A1, and turns 007 into 7 and MARCH1 into a date. An apostrophe before it keeps it text.

/** Also the wide forms of = + - and @. */
const activeStart = /^[\s'=+\-@＝＋－＠]/
const constant = /^(?:true|false|#[\w/]+[!?]?)\s*$/i
/** A spreadsheet shows and saves such a number with the same digits. */
const shortInteger = /^(?:0|[1-9]\d{0,10})$/
const wordsOfNumbers =
  /(?:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]{0,6}|[ap]m?\b|(?<=[\d.])(?:[et](?=[+\-\d])|z$)/gi

function looksLikeNumber(text: string): boolean {
  if (!/\p{Nd}/u.test(text) || /^[[{"]/.test(text) || shortInteger.test(text)) return false
  return !/\p{L}/u.test(text.length > 64 ? text : text.replace(wordsOfNumbers, ''))
}

const needsGuard = (text: string) => activeStart.test(text) || constant.test(text) || looksLikeNumber(text)

export const guarded = (text: string): string => (needsGuard(text) ? `'${text}` : text)

/** Some spreadsheets save a cell without its guard. An apostrophe that is left then belongs to the text. */
export const unguarded = (cell: string): string =>
  cell.startsWith("'") && needsGuard(cell.slice(1)) ? cell.slice(1) : cell

/** Ends the name of an encoding if the cell has the apostrophes of `guardedInside`. */
export const guardedSuffix = '-guarded'

/**
 * A spreadsheet that splits at semicolons or tabs does not see the quote after a comma. So it begins a new cell after each
 * of these in the text, and after each line break. It may drop quotes and spaces there.
 */
export const guardedInside = (text: string): string =>
  text.replace(/(?<=[;\t\r\n])[^;\t\r\n]+/g, (part) => (needsGuard(part.replace(/^[\s"]+/, '')) ? `'${part}` : part))

export const unguardedInside = (cell: string): string => cell.replace(/(?<=[;\t\r\n])'/g, '')
