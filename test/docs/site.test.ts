// Builds the documentation site, checks its links, and uses it in Chromium.
import { execFileSync } from 'node:child_process'
import { existsSync, globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { entryPoints } from '../../dev/entry-points.ts'
import { openBrowser } from '../support/console/browser.ts'
import { run } from '../support/run.ts'
import { root } from '../support/sources.ts'

const dist = join(root, 'site/dist')
const origin = 'http://site.test'
/** The HTML of each page, by URL path. */
const pages = new Map<string, string>()

const fileOf = (url: URL) => decodeURIComponent(url.pathname).replace(/\/$/, '/index.html')
const valuesOf = (attribute: string, html: string) =>
  [...html.matchAll(new RegExp(`<[a-z][^<>]* (?:${attribute})="([^"]*)"`, 'g'))].map(
    ([, value = '']) => value,
  )

beforeAll(() => {
  // Vitest's NODE_ENV would select the development build of Vue.
  const env = { ...process.env, NODE_ENV: 'production' }
  execFileSync('npm', ['run', 'docs:build'], { cwd: root, env, encoding: 'utf8' })
  for (const file of globSync('**/*.html', { cwd: dist })) {
    pages.set(`/${file}`, readFileSync(join(dist, file), 'utf8'))
  }
})

it("the site's own code compiles", async () => {
  const tsc = join(root, 'node_modules/.bin/tsc')
  expect(await run(tsc, ['-p', join(root, 'site')], { timeoutMs: 240_000 })).toBe('')
})

it('every link, anchor and image has a target', () => {
  const ids = new Map([...pages].map(([path, html]) => [path, new Set(valuesOf('id', html))]))
  const links = [...pages].flatMap(([path, html]) =>
    valuesOf('href|src', html).map((link) => ({ path, url: new URL(link, origin + path) })),
  )
  const broken = links.filter(({ url }) => {
    if (url.origin !== origin) return false
    const file = fileOf(url)
    if (url.hash === '') return !pages.has(file) && !existsSync(join(dist, file))
    return !ids.get(file)?.has(decodeURIComponent(url.hash.slice(1)))
  })
  expect(links.length).toBeGreaterThan(pages.size)
  expect([...new Set(broken.map(({ path, url }) => `${path}: ${url}`))]).toEqual([])
})

it('every page is in a sidebar or the navigation bar', () => {
  const menus = /<nav [^>]*aria-labelledby="(sidebar|main-nav)-aria-label"[\s\S]*?<\/nav>/g
  const listed = new Set(
    [...pages.values()]
      .flatMap((html) => valuesOf('href', html.match(menus)?.join('') ?? ''))
      .map((link) => fileOf(new URL(link, origin))),
  )
  const unlisted = [...pages.keys()].filter((path) => !listed.has(path))
  expect(unlisted.sort()).toEqual(['/404.html', '/index.html'])
})

it.each(entryPoints())('$name has an API reference with an example', ({ name }) => {
  expect(pages.get(`${name.replace('@naru', '/api')}/index.html`)).toContain('>Example<')
})

describe('in a browser', () => {
  /** Fails the test on an uncaught error, or a request to another host. */
  async function openSite() {
    const browser = await openBrowser(origin)
    onTestFinished(async () => {
      await browser[Symbol.asyncDispose]()
      expect(browser.problems).toEqual([])
    })
    await browser.context.route(`${origin}/**`, (route) =>
      route.fulfill({ path: join(dist, fileOf(new URL(route.request().url()))) }),
    )
    return browser.context.newPage()
  }

  it('search finds guides, configs and methods', async () => {
    const page = await openSite()
    await page.goto('/', { waitUntil: 'networkidle' })
    for (const [query, target] of [
      ['first test', '/tutorials/first-test.html'],
      ['unclean.leader.election.enable', '/reference/config.html'],
      ['sendOffsets', '/api/client/classes/Transaction.html#sendoffsets'],
    ] as const) {
      await page.getByRole('button', { name: 'Search' }).click()
      await page.locator('#localsearch-input').fill(query)
      await page.locator(`a.result[href^="${target}"]`).first().click()
      await page.waitForURL((url) => url.href.startsWith(origin + target))
    }
  })

  it('every diagram is drawn', async () => {
    const page = await openSite()
    const withDiagrams = [...pages].filter(([, html]) => html.includes('class="diagram"'))
    expect(withDiagrams).not.toEqual([])
    for (const [path] of withDiagrams) {
      await page.goto(path)
      await page.waitForFunction('document.querySelector("pre.diagram") === null')
      expect(await page.locator('figure.diagram > svg').count(), path).toBeGreaterThan(0)
    }
  })
})
