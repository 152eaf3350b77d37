// Setup file. Loads the workspaces as the CLI does in a checkout, with less CPU time.
import { registerCheckoutLoader } from '../../packages/apps/cli/src/checkout-loader.ts'

registerCheckoutLoader(new URL('../../packages/', import.meta.url).href)
