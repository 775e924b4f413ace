// Asks for the access token of `jobqueue serve`.
import { useEffect } from "preact/hooks";
import { InputField, readForm } from "../components/ui/form";
import { Brand } from "../components/ui/sidebar";
import { Notice } from "../components/ui/states";
import { signIn, tokenRejected } from "../lib/session";

export function SignInScreen() {
    useEffect(() => {
        document.title = "Sign in · jobqueue";
    }, []);

    return (
        <main class="sign-in">
            <form
                class="card stack"
                onSubmit={(event) => signIn((readForm(event).token ?? "").trim())}
            >
                <Brand />
                <h1>Sign in</h1>
                {tokenRejected.value && (
                    <Notice tone="danger">The server did not accept the token.</Notice>
                )}
                <InputField
                    label="Token"
                    hint="The contents of --token-file, or the token in the URL that the server printed."
                    type="password"
                    name="token"
                    autocomplete="current-password"
                    pattern="[ -~]+"
                    required
                    autofocus
                />
                <button class="button primary">Sign in</button>
            </form>
        </main>
    );
}
