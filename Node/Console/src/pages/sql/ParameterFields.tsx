import { ValueInput } from '../../components/ValueInput'
import { guessed, typedFor, type ParameterField, type TypedParameters } from './parameters'

interface ParameterFieldsProps {
  parameters: readonly ParameterField[]
  typed: TypedParameters
  onChange: (typed: TypedParameters) => void
}

/** An input for each parameter. */
export function ParameterFields({ parameters, typed, onChange }: ParameterFieldsProps) {
  return (
    <div className="sql-parameters" role="group" aria-label="Parameters">
      {parameters.map(({ key, label }) => {
        const value = typedFor(typed, key)
        return (
          <ValueInput
            key={key}
            column={{ name: label, type: '', default: null, not_null: false, primary_key: false, generated: false }}
            label={<span className="mono">{label}</span>}
            typed={value}
            onChange={next => onChange({ ...typed, [key]: guessed(value, next) })}
          />
        )
      })}
    </div>
  )
}
