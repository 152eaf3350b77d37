import { Field } from '../components/controls.tsx'
import { type Fields, Form } from '../components/dialog.tsx'
import { request } from '../lib/api.ts'
import { refresh } from '../lib/query.ts'

async function logIn(field: Fields): Promise<void> {
  const bytes = new TextEncoder().encode(`${field('username')}:${field('password')}`)
  const authorization = `Basic ${btoa(String.fromCharCode(...bytes))}`
  await request('POST', '/session', { headers: { authorization } })
  refresh()
}

export function Login() {
  return (
    <main class="login">
      <div class="card">
        <h1 class="brand">Log in to Naru</h1>
        <Form submitLabel="Log in" onSubmit={logIn}>
          <p class="muted">
            Use your account on the cluster. Its ACLs apply to everything you do here.
          </p>
          <Field label="Username">
            <input name="username" autocomplete="username" required />
          </Field>
          <Field label="Password">
            <input name="password" type="password" autocomplete="current-password" required />
          </Field>
        </Form>
      </div>
    </main>
  )
}
