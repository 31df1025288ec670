/**
 * Returns the quoted command that prints a page or section of the manual, such as
 * `reference/membership.md#a-node-that-returns`, for use in a message: `See ${manualPage('…')}.`
 *
 * The command works in every installation and names no path, so the message may go to remote clients. Pass a string
 * literal, which lets the tests check that the page exists.
 */
export const manualPage = (page: string): string => `"caskade manual ${page}"`
