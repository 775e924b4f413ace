// Changes or withholds what the server tells the page.
import type { Dashboard } from "./dashboard";

/** Changes the replies of an endpoint, for states that take minutes or a framework to reach. */
export function editReplies(ui: Dashboard, endpoint: string, edit: (reply: any) => object) {
    return ui.page.route(new RegExp(`/api/${endpoint}(\\?|$)`), async (route) => {
        const reply = await (await route.fetch()).json();
        await route.fulfill({ json: { ...reply, ...edit(reply) } });
    });
}

/** Leaves the matching requests unanswered, so that the screen keeps its outdated buttons. */
export const freezeReplies = (ui: Dashboard, url: RegExp) => ui.page.route(url, () => {});

/** Lets the next matching request reach the server, but loses its reply. */
export function loseNextReply(ui: Dashboard, url: RegExp) {
    return ui.page.route(
        url,
        async (route) => {
            await route.fetch();
            await route.abort();
        },
        { times: 1 },
    );
}
