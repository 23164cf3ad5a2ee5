import { useNodes } from '../data/nodes.ts'

interface Props {
  readonly label: string
  readonly value: string
  readonly options: readonly (readonly [value: string, text: string])[]
  onChange(value: string): void
}

export function Choice({ label, value, options, onChange }: Props) {
  return (
    <label>
      {label}
      <select value={value} onChange={(event) => onChange(event.target.value)}>
        {options.map(([one, text]) => (
          <option key={one} value={one}>
            {text}
          </option>
        ))}
      </select>
    </label>
  )
}

/** With `all`, the empty string stands for every node. */
export function NodeChoice({ all, ...props }: Pick<Props, 'value' | 'onChange'> & { all?: boolean }) {
  const nodes = (useNodes().data ?? []).map(({ node_id }) => [String(node_id), `Node ${node_id}`] as const)
  return <Choice label="Node" options={all ? [['', 'All nodes'], ...nodes] : nodes} {...props} />
}
