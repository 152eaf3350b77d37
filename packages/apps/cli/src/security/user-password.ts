/** What `naru user create` and `naru user passwd` share. */
import { text } from 'node:stream/consumers'
import { printRows, successLine, usageError, type View } from '@naru/cli-kit'
import type { ConnectionOptions } from '@naru/cli-kit/client'
import type { Client, PasswordOptions } from '@naru/client'
import { newPassword } from '@naru/launcher'

export interface UserPasswordOptions extends ConnectionOptions {
  readonly passwordStdin?: boolean
  readonly iterations?: PasswordOptions['iterations']
}

export const passwordView: View<{ user: string; password: string | undefined }> = {
  kind: 'UserPassword',
  name: ({ user }) => user,
  fields: [
    { name: 'user', type: 'string', value: ({ user }) => user },
    { name: 'password', type: 'string', value: ({ password }) => password },
  ],
}

/** Prints the password only if it was generated. No flag takes it, because `ps` would show it. */
export async function setPassword(
  { admin }: Client,
  { user, message }: { user: string; message: string },
  { passwordStdin, iterations, format }: UserPasswordOptions,
): Promise<void> {
  const generated = passwordStdin ? undefined : newPassword()
  const password = generated ?? (await text(process.stdin)).replace(/\r?\n$/, '')
  if (password === '') throw usageError('The password on standard input must not be empty')
  await admin.users.setPassword(user, password, { iterations })
  const suffix = generated === undefined ? '' : ` · password ${generated}`
  const rows = [{ user, password: generated }]
  await printRows(passwordView, rows, { format, text: () => successLine(message + suffix) })
}
