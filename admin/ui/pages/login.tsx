// It takes the place of any page that cannot be read without a login. The address stays, so that page follows.
import { savedAuthorization } from "../lib/credentials";
import { Panel } from "../parts/basics.jsx";
import { Head } from "../parts/frame.jsx";
import { LogoutButton } from "../parts/login";
import { LoginForm } from "../parts/login-form";

export function LoginPage({ reason }: { reason: string }) {
    const answer = savedAuthorization() && (
        <>
            {reason} <LogoutButton />
        </>
    );
    return (
        <main className="login-page">
            <Head title="Log in to Aurora" short="Log in" answer={answer} />
            <Panel>
                <LoginForm />
            </Panel>
        </main>
    );
}
