import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { compileTimePattern, timeZoneOf } from '@naru/data/internal'
import { beforeAll, expect, it } from 'vitest'
import { fromConda } from '../connectors/servers/install.ts'
import { quickJvm } from '../support/java-tools.ts'

/** Java parses these as a zone with another offset, such as Africa/Abidjan. */
const misparsedByJava = / (HADT|IST|Irish Standard Time|British Summer Time)$/

let java: string

// Later versions print an offset in place of most abbreviations, such as GMT-03:00 for BRT. SQL
// keeps the abbreviations, because a query must go on writing and parsing the same text.
beforeAll(async () => {
  java = join(await fromConda('openjdk=17'), 'bin', 'java')
})

it('the names of time zones are those of Java 17', () => {
  // Many JDKs lack Coyhaique, and give Windhoek the name of an offset that it does not have.
  const regions = Intl.supportedValuesOf('timeZone').filter((id) => !/Coyhaique|Windhoek/.test(id))
  const zones = [...regions, 'Asia/Kolkata', 'UTC', 'GMT', 'Z', '+0200', 'UTC-5', 'Etc/GMT+5']
  const program = join(import.meta.dirname, 'ZoneNames.java')
  const output = execFileSync(java, [
    ...quickJvm,
    '-Dfile.encoding=UTF-8',
    program,
    ...zones,
  ]).toString()
  const compiled = new Map<string, ReturnType<typeof compileTimePattern>>()
  const differences = output
    .trim()
    .split('\n')
    .flatMap((line) => {
      const [zone = '', pattern = '', time = '', text = '', parsed = ''] = line.split('|')
      if (!compiled.has(pattern)) compiled.set(pattern, compileTimePattern(pattern))
      const { format, parse } = compiled.get(pattern)!
      const own = format(Date.parse(time), timeZoneOf(zone))
      if (own !== text) return `${zone}: ${own} instead of ${text}`
      const isSame = misparsedByJava.test(text) || parse(text) === Date.parse(parsed)
      return isSame ? [] : `${text} is parsed ${parse(text) - Date.parse(parsed)} ms later`
    })
  expect(differences).toEqual([])
})
