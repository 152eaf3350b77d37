import { expect, it } from 'vitest'
import { settingsOf } from './postgres-sink.ts'

const parse = (url: string) =>
  settingsOf({ 'connection.url': url, 'connection.user': 'u', 'connection.password': '' })

it('takes the search path, and no other setting, from the options of a URL', () => {
  const url = 'jdbc:postgresql://db/shop?options=-c%20search_path=a,public'
  expect(parse(url).currentSchema).toBe('a,public')
  expect(parse(`${url}&currentSchema=b`).currentSchema).toBe('b')
  expect(() => parse(`${url}%20-c%20DateStyle=German`)).toThrow('options must be -c search_path')
})
