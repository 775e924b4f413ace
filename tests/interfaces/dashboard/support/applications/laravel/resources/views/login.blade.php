<form method="post" action="/login">
    @csrf
    <label>Username <input name="name"></label>
    <label>Password <input name="password" type="password"></label>
    <button>Log in</button>
</form>
