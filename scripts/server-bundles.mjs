// Run by `build` and `prepack` of the server. What is up to date stays as it is: nodes of other tests may be using it.
import { buildPage, bundleCommand } from './prepare.mjs'

buildPage()
bundleCommand()
