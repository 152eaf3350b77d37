import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { compileTimePattern } from './patterns.ts'
import { timeZoneOf } from './zones.ts'

const instant = Date.parse('2023-12-31T18:05:09.042Z')

describe('time patterns', () => {
  it.each([
    ["yyyy-MM-dd'T'HH:mm:ss.SSSX", 'UTC', '2023-12-31T18:05:09.042Z'],
    ['EEE, d MMM yy h:mm a Z', 'Asia/Kolkata', 'Sun, 31 Dec 23 11:35 PM +0530'],
    ['EEEE MMMM D QQQ G', 'UTC', 'Sunday December 365 Q4 AD'],
    ["YYYY-'W'ww", 'UTC', '2024-W01'],
    ['HH zzz, zzzz', 'America/Chicago', '12 CST, Central Standard Time'],
    ['xxx x O VV', 'Europe/Oslo', '+01:00 +01 GMT+1 Europe/Oslo'],
    ["k 'o''clock' SSSSSS''", '+06', "24 o'clock 042000'"],
  ])('formats %s in %s', (pattern, zone, text) => {
    expect(compileTimePattern(pattern).format(instant, timeZoneOf(zone))).toBe(text)
  })

  it.each([
    ['yyyyMMddHHmmssSSS', '20240229101112131', '2024-02-29T10:11:12.131Z'],
    ['MMM yyyy', 'SEP 1999', '1999-09-01T00:00:00.000Z'],
    ['h:mm a', '12:30 am', '1970-01-01T00:30:00.000Z'],
    ['yyyy-DDD', '2020-366', '2020-12-31T00:00:00.000Z'],
    ['yy/M/d', '21/4/31', '2021-04-30T00:00:00.000Z'],
    ['yyyy-MM-dd[ HH:mm[:ss]]', '2020-05-06 07:08', '2020-05-06T07:08:00.000Z'],
    ['yyyy-MM-dd HH xxx', '2020-05-06 07 -03:30', '2020-05-06T10:30:00.000Z'],
    ['yyyy-MM-dd HH z', '2020-05-06 07 PDT', '2020-05-06T14:00:00.000Z'],
    ['yyyy-MM-dd HH:mm VV', '2021-03-28 02:30 Europe/Oslo', '2021-03-28T01:30:00.000Z'],
  ])('parses %s', (pattern, text, iso) => {
    expect(new Date(compileTimePattern(pattern).parse(text)).toISOString()).toBe(iso)
  })

  it.each(['2020-13-01', '2020-1-01', '2020-01-01 ', ''])('rejects the text "%s"', (text) => {
    expect(() => compileTimePattern('yyyy-MM-dd').parse(text)).toThrow('does not match')
  })

  it.each(['yyyy-MM-ddT', "yyyy 'open", 'dd]', 'yyyy HH'])(
    'rejects the date pattern %s',
    (pattern) => {
      expect(() => compileTimePattern(pattern, 'date')).toThrow('Invalid time pattern')
    },
  )

  it('parses what it formats', async () => {
    const { format, parse } = compileTimePattern('EEE dd MMMM yyyy hh:mm:ss.SSS a xxx')
    const zones = fc.constantFrom('UTC', 'America/St_Johns', 'Australia/Lord_Howe').map(timeZoneOf)
    await fc.assert(
      fc.property(
        fc.integer({ min: 0, max: 4e12 }),
        zones,
        (time, zone) => parse(format(time, zone)) === time,
      ),
    )
  })
})
