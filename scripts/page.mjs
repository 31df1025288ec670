// Run by `prepack` of the server. A page that is up to date stays as it is: nodes of other tests may be serving it.
import { buildPage } from './prepare.mjs'

buildPage()
