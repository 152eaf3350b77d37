/** Drives the web console in the system's Chromium. */
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import axe from 'axe-core'
import { chromium, type Page } from 'playwright-core'
import { expect } from 'vitest'

/** Generous enough for a heavily loaded machine. */
const timeoutMs = 90_000
/** If set, the directory for a screenshot of each audited view in each theme. */
const screenshots = process.env['NARU_SCREENSHOTS']

/** No page needs a GPU, whose emulation costs CPU time. */
const args = ['--disable-gpu', '--disable-software-rasterizer']

/** @param provider The origin of an identity provider, which the browser may also visit. */
export async function openBrowser(origin: string, provider = origin) {
  const executablePath = execFileSync('sh', ['-c', 'command -v chromium'], {
    encoding: 'utf8',
  }).trim()
  const browser = await chromium.launch({ executablePath, args })
  const context = await browser.newContext({
    baseURL: origin,
    viewport: { width: 1360, height: 860 },
    reducedMotion: 'reduce',
  })
  context.setDefaultTimeout(timeoutMs)
  /** Uncaught errors, violations of the Content-Security-Policy and requests to other origins. */
  const problems: string[] = []
  context.on('weberror', (error) => problems.push(String(error.error().stack)))
  context.on('console', (message) => {
    if (/Content.Security.Policy/.test(message.text())) problems.push(message.text())
  })
  context.on('request', (request) => {
    if (![origin, provider].some((each) => request.url().startsWith(each)))
      problems.push(`Request to ${request.url()}`)
  })
  return { context, problems, [Symbol.asyncDispose]: () => browser.close() }
}

/** Fails if axe finds a serious problem in either theme. */
export async function audit(page: Page, name: string): Promise<void> {
  await page.locator('.loading').first().waitFor({ state: 'detached' })
  if (await page.evaluate('typeof axe === "undefined"')) await page.evaluate(axe.source)
  for (const colorScheme of ['dark', 'light'] as const) {
    await page.emulateMedia({ colorScheme })
    await page.locator(`html[data-theme=${colorScheme}]`).waitFor({ state: 'attached' })
    // The themes differ only in their colors.
    const rules = colorScheme === 'dark' ? { runOnly: ['color-contrast'] } : {}
    const options = JSON.stringify({ ...rules, resultTypes: ['violations'] })
    const violations = await page.evaluate<axe.Result[]>(
      `axe.run(${options}).then((result) => result.violations)`,
    )
    if (screenshots)
      await page.screenshot({ path: join(screenshots, `${name}-${colorScheme}.png`) })
    const serious = violations.filter(({ impact }) => impact === 'serious' || impact === 'critical')
    const descriptions = serious.map(
      ({ id, nodes }) => `${id}: ${nodes[0]?.html} ${nodes[0]?.failureSummary}`,
    )
    expect.soft(descriptions, `${name}, ${colorScheme}`).toEqual([])
  }
}
