import type { ComponentChildren } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import { setParams, useParam } from '../lib/router.ts'
import { Icon, type IconName } from './icon.tsx'

export interface ButtonProps {
  label: string
  icon?: IconName
  /** CSS classes: `primary`, `danger`, `quiet`, `small`. With `icon-only`, the label is hidden. */
  variant?: string
  /** Replaces the label for assistive technology. */
  description?: string
  isDisabled?: boolean
}

export function Button(props: ButtonProps & { onClick: () => void }) {
  const { label, icon, variant = '', description, isDisabled, onClick } = props
  const isIconOnly = variant.includes('icon-only')
  const name = isIconOnly ? label : description
  return (
    <button
      type="button"
      class={`button ${variant}`}
      aria-label={name}
      title={name}
      disabled={isDisabled}
      onClick={onClick}
    >
      {icon && <Icon name={icon} />}
      {!isIconOnly && label}
    </button>
  )
}

export function Field({
  label,
  hint,
  children,
}: {
  label: string
  hint?: string
  children: ComponentChildren
}) {
  return (
    <label class="field">
      <span>{label}</span>
      {children}
      {hint && <small>{hint}</small>}
    </label>
  )
}

type Choices = readonly string[] | Readonly<Record<string, string>>

/** The keys of a record are the values, and its values the labels. */
export function Options({ of }: { of: Choices }) {
  const entries = Array.isArray(of) ? of.map((value) => [value, value]) : Object.entries(of)
  // A record lists its integer keys first, but the empty choice belongs at the top.
  entries.sort(([a], [b]) => Number(b === '') - Number(a === ''))
  return entries.map(([value, label]) => (
    <option key={value} value={value}>
      {label}
    </option>
  ))
}

/** A select whose value is a parameter of the URL. */
export function ParamSelect({
  label,
  name,
  choices,
  fallback = '',
}: {
  label: string
  name: string
  choices: Choices
  fallback?: string
}) {
  return (
    <Field label={label}>
      <select
        value={useParam(name, fallback)}
        onChange={({ currentTarget }) => setParams({ [name]: currentTarget.value, page: '' })}
      >
        <Options of={choices} />
      </select>
    </Field>
  )
}

export function ParamCheckbox({ label, name }: { label: string; name: string }) {
  return (
    <label class="checkbox">
      <input
        type="checkbox"
        checked={useParam(name) !== ''}
        onChange={({ currentTarget }) =>
          setParams({ [name]: currentTarget.checked ? '1' : '', page: '' })
        }
      />
      {label}
    </label>
  )
}

/** Edits the parameter `internal`. */
export function InternalToggle() {
  return <ParamCheckbox label="Show internal topics and groups" name="internal" />
}

const typingDelayMs = 200

/** Edits the parameter `q`. The key `/` focuses it. */
export function Search({ label }: { label: string }) {
  const applied = useParam('q')
  const [text, setText] = useState(applied)
  const timer = useRef<number | undefined>(undefined)
  useEffect(() => setText(applied), [applied])
  useEffect(() => () => clearTimeout(timer.current), [])
  const edit = (q: string) => {
    setText(q)
    clearTimeout(timer.current)
    timer.current = setTimeout(() => setParams({ q, page: '' }), typingDelayMs)
  }
  return (
    <div class="search">
      <Icon name="search" />
      <input
        type="search"
        aria-label={label}
        placeholder={label}
        value={text}
        onInput={({ currentTarget }) => edit(currentTarget.value)}
      />
    </div>
  )
}
