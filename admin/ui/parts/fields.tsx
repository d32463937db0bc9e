// The fields of forms and dialogs, and the remarks below them.
import type { ComponentProps, ReactNode } from "react";
import { Icon } from "./icons.jsx";

type InputProps = ComponentProps<"input"> & { label: ReactNode };
type FieldProps = InputProps & { hint?: string; onText?: (text: string) => void };

export const Field = ({ label, hint, onText, ...input }: FieldProps) => (
    <label>
        {label}
        <input {...input} onChange={(e) => onText?.(e.target.value)} />
        {hint && <span className="small">{hint}</span>}
    </label>
);

export const Check = ({ label, onCheck, ...input }: InputProps & { onCheck: (isChecked: boolean) => void }) => (
    <label className="check">
        <input type="checkbox" {...input} onChange={(e) => onCheck(e.target.checked)} />
        {label}
    </label>
);

export const Hint = ({ icon, className = "", children, ...rest }: ComponentProps<"p"> & { icon: string }) => (
    <p className={`hint ${className}`} {...rest}>
        <Icon name={icon} />
        <span>{children}</span>
    </p>
);

/** Why a form was rejected. Without an error it shows nothing, and neither does ErrorText. */
export const Refusal = ({ error }: { error?: string }) =>
    error && (
        <p className="refused" role="alert">
            <Icon name="failed" /> {error}
        </p>
    );

export const ErrorText = ({ error }: { error?: string }) =>
    error && (
        <span className="t-failed" role="alert">
            {error}
        </span>
    );
