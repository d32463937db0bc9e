/** Runs `step`, and again after the pause that it returns, if any. Returns a function that ends this. */
export function repeat(step: (signal: AbortSignal) => Promise<number | false>) {
    const control = new AbortController();
    let timer: ReturnType<typeof setTimeout>;
    const run = async () => {
        const pauseMs = await step(control.signal);
        if (pauseMs !== false && !control.signal.aborted) timer = setTimeout(run, pauseMs);
    };
    run();
    return () => {
        control.abort();
        clearTimeout(timer);
    };
}
