export interface Finding {
  /** `problem`: something does not work now. `warning`: it may not later. */
  readonly level: 'problem' | 'warning'
  readonly text: string
  readonly advice: string
}

export const problem = (text: string, advice: string): Finding => ({ level: 'problem', text, advice })
export const warning = (text: string, advice: string): Finding => ({ level: 'warning', text, advice })
