// The web UI. README.md says how it is built, and where things are.
import { Component } from "react";
import { createRoot } from "react-dom/client";
import { startLive, useCluster } from "./lib/live.js";
import { followLoginOfOtherTabs, useLogin } from "./lib/login";
import { parseAddress, startRoutes, useAddress } from "./lib/route.js";
import { Notice } from "./parts/basics.jsx";
import { Head, Top } from "./parts/frame.jsx";
import { Shapes } from "./parts/icons.jsx";
import { LoginTrouble } from "./parts/login";
import { AgentsPage } from "./pages/agents.jsx";
import { ApplicationPage } from "./pages/application";
import { ClusterPage } from "./pages/cluster.jsx";
import { InstancePage } from "./pages/instance.jsx";
import { JobPage } from "./pages/job.jsx";
import { FindPage, JobsPage } from "./pages/jobs.jsx";
import { LoginPage } from "./pages/login";
import { RolePage } from "./pages/role.jsx";
import { SecretsPage } from "./pages/secrets";
import { StatisticsPage } from "./pages/statistics.jsx";
import { SubmitPage } from "./pages/submit.jsx";
import { UpdatePage } from "./pages/update.jsx";
import { UpdatesPage } from "./pages/updates.jsx";
import "./style/tokens.css";
import "./style/ui.css";

/** page -> [the tab at the top, what it shows]. The page gets what parseAddress() has found. */
const PAGES = {
    cluster: ["cluster", ClusterPage],
    application: ["cluster", ApplicationPage],
    agents: ["agents", AgentsPage],
    jobs: ["jobs", JobsPage],
    find: ["jobs", FindPage],
    submit: ["jobs", SubmitPage],
    role: ["jobs", RolePage],
    secrets: ["secrets", SecretsPage],
    job: ["jobs", JobPage],
    instance: ["jobs", InstancePage],
    update: ["updates", UpdatePage],
    updates: ["updates", UpdatesPage],
    statistics: ["statistics", StatisticsPage],
};

const Nothing = () => (
    <>
        <Head title="There is no such page" answer="Check the address." />
        <Notice title="Where to go from here">
            <a href="/scheduler">The cluster</a> shows what needs attention.
        </Notice>
    </>
);

/** A defect of the UI itself must not leave an empty page. */
class Guard extends Component {
    state = { error: null };
    static getDerivedStateFromError = (error) => ({ error });
    render() {
        if (!this.state.error) return this.props.children;
        return (
            <Notice icon="failed" title="This page failed to render">
                <p>Reload it to try again. The browser console has details for a bug report.</p>
                <p>
                    <a href="/index.html">The list of links</a> and the command line still work.
                </p>
            </Notice>
        );
    }
}

function App() {
    const address = useAddress();
    const cluster = useCluster();
    const found = parseAddress(address);
    const [tab, Page] = PAGES[found.page] ?? [null, Nothing];

    // A login that ends later gets a banner on its page.
    const { login, rejection } = useLogin();
    if (rejection && !login) {
        return (
            <>
                <Shapes />
                <LoginPage reason={rejection.message} />
            </>
        );
    }
    return (
        <>
            <Shapes />
            <Top tab={tab} cluster={cluster} />
            <main id="main">
                <LoginTrouble />
                <Guard key={address}>
                    <Page {...found} />
                </Guard>
            </main>
            <footer>
                <a href="/index.html">All pages and endpoints of the scheduler</a>
            </footer>
        </>
    );
}

startRoutes();
startLive();
followLoginOfOtherTabs();
createRoot(document.getElementById("root")).render(<App />);
