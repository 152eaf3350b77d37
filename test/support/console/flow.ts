/** Finds the nodes on the console's flow page. */
import type { Locator, Page } from 'playwright-core'

/** The link of a node, by its text and by what a screen reader says about its edges. */
export function flowNode(page: Page, name: RegExp, description?: RegExp): Locator {
  const nodes = page.getByRole('list', { name: 'Nodes' })
  return nodes.getByRole('link', { name, ...(description && { description }) })
}

/** The names of the nodes, in reading order. */
export function flowNodes(page: Page): Promise<string[]> {
  return page.locator('.flow-node strong').allTextContents()
}
